import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import { defineQueue, Trunkline } from '../../../src/client/index.ts';
import { packageDirectory } from '../../../src/config/package.ts';
import { temporaryRole } from '../../sql/access/temporary-role.ts';
import { gate } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { clientVersions, listedClients } from './client-versions.ts';
import type { Query } from './clients.ts';
import {
  abandon,
  handleOrder,
  roleHint,
  runJob,
  waysToCommit,
  waysToFail,
} from './failing-work.ts';

const database = useDatabase();
const { pool } = database;
const outside = new Trunkline(pool);
let queueName = '';

beforeAll(async () => {
  await pool.query('create table items (item integer primary key deferrable initially deferred)');
});

beforeEach(async () => {
  queueName = randomUUID();
  await outside.createQueue({ queueName });
  await pool.query('delete from items');
});

const insert = (item: number) => `insert into items values (${item})`;
const sleep = (seconds: number) => `select pg_sleep(${seconds})::text`;
const outOfStock = () => Promise.reject(new Error('Out of stock'));
const message = () => ({ queueName, messageBody: 'sent' });
const nothing = { items: [], bodies: [] };

/** Returns what has been committed, once no transaction is writing any more. */
async function stored() {
  await pool.query('begin; lock items; commit');
  const { rows } = await pool.query('select item from items order by item');
  const messages = await outside.receiveMessages({ queueName, maxNumberOfMessages: 10 });
  return { items: rows.map(({ item }) => item), bodies: messages.map(({ body }) => body) };
}

it('has a row for every version in the guide', () => {
  const guide = readFileSync(join(packageDirectory, 'docs/guides/orms.md'), 'utf8');
  const rows = guide.slice(guide.indexOf('| pg |')).split('\n\n', 1).join().split('\n');
  const listed = rows.flatMap((row) => {
    const [library, , versions = ''] = row.slice(2, -2).split(' | ');
    return versions.split(/, | and /).map((version) => `${library} ${version}.`);
  });
  const isTested = (prefix: string) =>
    clientVersions.some(({ title }) => `${title}.`.startsWith(prefix));
  expect(listed.length).toBeGreaterThan(9);
  expect(listed.filter((prefix) => !isTested(prefix))).toEqual([]);
});

describe.each(listedClients)('On $title', ({ library, title, use }) => {
  const client = use(database);
  const { trunkline, adapt, begin, nest, query } = client;
  const ways = waysToFail(trunkline);
  const commits = waysToCommit(trunkline);

  async function order(transaction: unknown): Promise<void> {
    await query(transaction, insert(1));
    await trunkline.sendMessage(message(), transaction as never);
  }

  /** Ends the work when the branch calls `pause`, which resolves while the next transaction is open. */
  async function expectKeptOut(
    run: (typeof ways)[number][1],
    branch: (transaction: unknown, pause: () => Promise<void>) => Promise<unknown>,
    end: () => unknown = outOfStock,
  ) {
    const [paused, resume] = [gate(), gate()];
    let outcome: Promise<unknown> | undefined;
    await run((transaction) => {
      const running = branch(transaction, () => {
        paused.open();
        return resume.opened;
      });
      outcome = running.then(
        () => 'fulfilled',
        () => 'rejected',
      );
      return paused.opened.then(end);
    });
    await begin(async (next) => {
      await query(next, insert(9));
      resume.open();
      expect(await outcome).toBe('rejected');
    });
    expect(await stored()).toEqual({ items: [9], bodies: [] });
  }

  describe("the application's own transaction", () => {
    it('commits its rows and messages together', async () => {
      await begin(async (transaction) => {
        await order(transaction);
        expect(await outside.receiveMessages({ queueName })).toEqual([]);
      });
      expect(await stored()).toEqual({ items: [1], bodies: ['sent'] });
    });

    it('rolls them back together', async () => {
      await expect(begin((each) => order(each).then(outOfStock))).rejects.toThrow('Out of stock');
      expect(await stored()).toEqual(nothing);
    });

    if (library === 'pg' || /^Drizzle [\d.]+$/.test(title)) {
      it.each([
        ['waits behind the rollback', 0],
        ['follows further statements', 2],
      ])('refuses a send that %s', async (_name, statements) => {
        let late: Promise<unknown> | undefined;
        const failed = begin((transaction) => {
          const branch = async () => {
            await query(transaction, insert(1));
            for (let count = 0; count < statements; count += 1) {
              await query(transaction, 'select');
            }
            await trunkline.sendMessage(message(), transaction as never);
          };
          late = branch().catch(String);
          return outOfStock();
        });
        await expect(failed).rejects.toThrow('Out of stock');
        expect(await late).toContain('has been rolled back');
        await begin(order);
        expect(await stored()).toEqual({ items: [1], bodies: ['sent'] });
      });
    }

    it('commits nothing with the delete of a message that another receive has', async () => {
      await outside.sendMessage(message());
      const [stale] = await outside.receiveMessages({ queueName, visibilityTimeout: 0 });
      const [latest] = await outside.receiveMessages({ queueName, visibilityTimeout: 600 });
      const finish = (item: number, receiptHandle = '') =>
        begin(async (transaction) => {
          await query(transaction, insert(item));
          await trunkline.deleteMessage({ queueName, receiptHandle }, adapt(transaction));
        });
      await expect(finish(1, stale?.receiptHandle)).rejects.toMatchObject({
        name: 'ReceiptHandleExpiredError',
        code: 'ReceiptHandleExpired',
        sqlState: 'TQ008',
      });
      await finish(2, latest?.receiptHandle);
      expect(await stored()).toEqual({ items: [2], bodies: [] });
    });
  });

  describe('trunkline.transaction', () => {
    it('commits, and returns the result of its work', async () => {
      const result = await trunkline.transaction(async (transaction, executor) => {
        await order(transaction);
        await trunkline.sendMessage(message(), executor);
        return ['result'];
      });
      expect(result).toEqual(['result']);
      expect(await stored()).toEqual({ items: [1], bodies: ['sent', 'sent'] });
    });

    it.each([
      ['a statement has failed, though the work ignored that', 'select 1 / 0'],
      ['the commit fails', insert(1)],
    ])('rejects if %s', async (_name, text) => {
      const failed = trunkline.transaction(async (transaction) => {
        await order(transaction);
        await query(transaction, text).catch(() => {});
      });
      await expect(failed).rejects.toThrow();
      expect(await stored()).toEqual(nothing);
    });

    if (nest) {
      it('commits the rest when a nested transaction fails', async () => {
        await trunkline.transaction(async (transaction) => {
          const failed = nest(transaction, (nested) => query(nested, insert(2)).then(outOfStock));
          await expect(failed).rejects.toThrow('Out of stock');
          await nest(transaction, (nested) => query(nested, insert(3)));
          await order(transaction);
        });
        expect(await stored()).toEqual({ items: [1, 3], bodies: ['sent'] });
      });
    }
  });

  describe('a transactional handler', () => {
    it('commits with the delete of its message', async () => {
      const { saw, history } = await handleOrder(trunkline, order);
      await Promise.race([saw('deleted order'), saw('failed order')]);
      expect(history).toContain('deleted order');
      expect(await stored()).toEqual({ items: [1], bodies: ['sent'] });
    });

    it('cannot write once it is abandoned', () =>
      expectKeptOut(
        (work) => abandon(trunkline, work),
        (transaction, pause) => {
          const write = (innermost: unknown) => pause().then(() => query(innermost, insert(1)));
          return nest ? nest(transaction, write) : write(transaction);
        },
      ));

    it('is told to restore its role if it returns under another', async () => {
      const role = await temporaryRole(pool);
      const leave = (run: Query) => run(`set local role ${role}`);
      const { lastError } = await runJob(database, client, leave, { attempts: 1 });
      expect(lastError).toContain('permission denied for schema trunkline');
      expect(lastError).toMatch(roleHint);
    });

    it('repeats its last attempt if it loses its connection', async () => {
      const terminate = (run: Query) => run('select pg_terminate_backend(pg_backend_pid())');
      expect(await runJob(database, client, terminate)).toMatchObject({ runs: 3 });
    });

    it('keeps the error of its last attempt after an idle timeout', async () => {
      const tag = randomUUID();
      const session = `select from pg_stat_activity where query like '%-- ${tag}' and pid <> pg_backend_pid()`;
      const { runs, lastError } = await runJob(database, client, async (run) => {
        await run(`set local idle_in_transaction_session_timeout = 1 -- ${tag}`);
        while ((await pool.query(session)).rowCount !== 0);
        throw new Error('Declined');
      });
      const isOnPostgresJs3 = /postgres\.js( 3|$)/.test(title);
      const looksLikeOutage = isOnPostgresJs3 || /^(Kysely|Prisma|MikroORM 7)/.test(title);
      // Each time, pg-native may or may not have noticed the closed connection.
      expect(library === 'pg-native' ? [1, 2, 3] : [looksLikeOutage ? 3 : 1]).toContain(runs);
      if (isOnPostgresJs3) {
        // It may notice the closed connection only after the handler has thrown.
        expect(lastError).toMatch(/CONNECTION_CLOSED|^Declined$/);
      } else if (library === 'pg' || library === 'postgres.js') {
        // These drivers report the error of the connection instead.
        expect(lastError).toContain('idle-in-transaction');
      } else {
        expect(lastError).toBe('Declined');
      }
    });
  });

  describe.each(commits)('the commit of %s', (_name, commit) => {
    const expectRefused = (branch: Parameters<typeof expectKeptOut>[1]) =>
      expectKeptOut(commit, branch, () => {});

    it('refuses a later statement', () =>
      expectRefused((each, pause) => pause().then(() => query(each, insert(1)))));

    it('refuses a later send', () =>
      expectRefused((each, pause) =>
        pause().then(() => trunkline.sendMessage(message(), each as never)),
      ));

    // Prisma 8 itself rejects the statements that are still running at the commit.
    it.skipIf(title.startsWith('Prisma 8'))(
      'includes the typed sends that have begun, although nothing awaits them',
      async () => {
        const queue = defineQueue(queueName, { schema: z.number() });
        let sent: Promise<unknown> | undefined;
        await commit(async (each) => {
          const send = () => trunkline.sendMessage({ queueName: queue, messageBody: 7 }, each);
          sent = Promise.all([send(), send(), send()]);
        });
        await sent;
        expect(await stored()).toEqual({ items: [], bodies: ['7', '7', '7'] });
      },
    );

    if (nest) {
      it('refuses a nested transaction that resumes later', () =>
        expectRefused((each, pause) =>
          nest(each, (nested) => pause().then(() => query(nested, insert(1)))),
        ));

      it('refuses a nested transaction that starts later', () =>
        expectRefused((each, pause) =>
          pause().then(() => nest(each, (nested) => query(nested, insert(1)))),
        ));
    }

    it('refuses a statement that starts during it', async () => {
      const other = await pool.connect();
      onTestFinished(() => other.release());
      // The check of the deferred key waits for this transaction.
      await other.query(`begin; ${insert(1)}`);
      const resume = gate();
      let late: Promise<unknown> | undefined;
      const committed = commit((each) => {
        late = resume.opened.then(() => query(each, insert(2)));
        return query(each, insert(1));
      });
      const waiters = `select from pg_stat_activity where datname = current_database() and wait_event = 'transactionid'`;
      await expect.poll(async () => (await pool.query(waiters)).rowCount).toBe(1);
      const results = Promise.allSettled([late, committed]);
      resume.open();
      await other.query('rollback');
      expect(await results).toMatchObject([{ status: 'rejected' }, { status: 'fulfilled' }]);
      expect(await stored()).toEqual({ items: [1], bodies: [] });
    });
  });

  describe.each(ways)('the failure of %s', (_name, fail) => {
    it('stores neither rows nor messages', async () => {
      await fail((transaction) => order(transaction).then(outOfStock));
      expect(await stored()).toEqual(nothing);
    });

    it('stores nothing of the branches that are running or queued', async () => {
      let branches: Promise<unknown>[] = [];
      await fail((transaction) => {
        branches = [
          query(transaction, 'select 1').then(outOfStock),
          query(transaction, sleep(0.05)).then(() => query(transaction, insert(1))),
          ...[2, 4, 6].map(async (item) => {
            await query(transaction, insert(item));
            await query(transaction, insert(item + 1));
          }),
          trunkline.sendMessage(message(), transaction),
        ];
        return Promise.all(branches);
      });
      await Promise.allSettled(branches);
      expect(await stored()).toEqual(nothing);
    });

    it('stores nothing of a branch that goes on during the rollback', async () => {
      let branch: Promise<unknown> = Promise.resolve();
      await fail((transaction) => {
        const first = query(transaction, 'select 1');
        branch = query(transaction, sleep(0.05)).finally(() => query(transaction, insert(1)));
        return Promise.all([first.then(outOfStock), branch]);
      });
      await Promise.allSettled([branch]);
      expect(await stored()).toEqual(nothing);
    });

    it('refuses a branch that resumes later', () =>
      expectKeptOut(fail, (transaction, pause) =>
        pause().then(() => query(transaction, insert(1))),
      ));

    if (nest) {
      it('refuses a nested transaction that resumes later', () =>
        expectKeptOut(fail, (transaction, pause) =>
          nest(transaction, (nested) => pause().then(() => query(nested, insert(1)))),
        ));

      it('refuses a nested transaction that starts later', () =>
        expectKeptOut(fail, (transaction, pause) =>
          pause().then(() => nest(transaction, (nested) => query(nested, insert(1)))),
        ));
    }
  });

  if (library === 'pg-native') {
    it('reports why a connection was lost, and opens others', async () => {
      const lose = async (transaction: unknown) => {
        const error = await query(
          transaction,
          'select pg_terminate_backend(pg_backend_pid())',
        ).catch((reason) => reason);
        // These fill the pool while the lost client is still checked out.
        await Promise.all(
          Array.from({ length: 9 }, () => begin((each) => query(each, sleep(0.05)))),
        );
        throw error;
      };
      await expect(trunkline.transaction(lose)).rejects.toMatchObject({ code: '57P01' });
    });
  }

  if (library === 'pg') {
    describe.each(ways)('closing the connection of %s', (_name, fail) => {
      const sleepers = `select from pg_stat_activity where datname = current_database() and wait_event = 'PgSleep'`;
      const countSleepers = async () => (await pool.query(sleepers)).rowCount;

      it('does not reject statements that nothing awaits any more', async () => {
        let results: Promise<unknown> | undefined;
        await fail((each) => {
          results = Promise.allSettled([
            query(each, sleep(0.05)).then(() => query(each, insert(1))),
          ]);
          return outOfStock();
        });
        expect(await results).toMatchObject([{ status: 'fulfilled' }]);
        expect(await stored()).toEqual(nothing);
      });

      it('cancels a statement that keeps running, and those behind it', async () => {
        await fail(async (each) => {
          await query(each, insert(1));
          await Promise.all([
            query(each, sleep(600)),
            query(each, sleep(600)),
            expect.poll(countSleepers).toBe(1).then(outOfStock),
          ]);
        });
        await expect.poll(countSleepers).toBe(0);
        expect(await stored()).toEqual(nothing);
      });

      it('has released its locks when it reports the failure', async () => {
        await pool.query(insert(1));
        await fail((each) => query(each, 'delete from items').then(outOfStock));
        expect((await pool.query('select from items for update skip locked')).rowCount).toBe(1);
      });
    });
  }
});
