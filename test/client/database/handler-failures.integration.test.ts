import { setImmediate } from 'node:timers/promises';
import postgres from 'postgres';
import { describe, expect, it } from 'vitest';
import { temporaryRole } from '../../sql/access/temporary-role.ts';
import { useDatabase } from '../../support/database.ts';
import { useCurrentClients } from './client-versions.ts';
import { type Query, usePostgresJs } from './clients.ts';
import { roleHint, runJob } from './failing-work.ts';

type Abortable = { rollback(error?: Error): PromiseLike<unknown> };

const database = useDatabase();
const clients = useCurrentClients(database);
const single = usePostgresJs(postgres(database.url, { max: 1 }));

describe('A handler that returns under another role', () => {
  const once = { attempts: 1 };

  it('is told so whichever privilege the role lacks', async () => {
    const role = await temporaryRole(database.pool);
    for (const grant of [
      `grant usage on schema trunkline to ${role}`,
      `select trunkline.grant_queues('${role}', 'another')`,
    ]) {
      await database.pool.query(grant);
      for (const hasResult of [false, true]) {
        const failed = await runJob(
          database,
          clients.pg,
          (query) => query(`set local role ${role}`),
          {
            ...once,
            hasResult,
          },
        );
        expect(failed.lastError).toMatch(roleHint);
      }
    }
  });

  it('is told so if only its result remains to be stored', async () => {
    const role = await temporaryRole(database.pool);
    const failed = await runJob(database, single, (query) => query(`set local role ${role}`), {
      ...once,
      hasResult: true,
    });
    expect(failed.lastError).toMatch(roleHint);
  });

  it('succeeds if it follows the hint', async () => {
    const role = await temporaryRole(database.pool);
    const restore = (query: Query) => query(`set local role ${role}; set local role to default`);
    expect(await runJob(database, clients.pg, restore, { ...once, hasResult: true })).toMatchObject(
      { phase: 'done' },
    );
  });

  it('gets no hint for a statement or a deferred trigger of its own', async () => {
    const role = await temporaryRole(database.pool);
    await database.pool.query(`
      create table audited (id integer);
      create function refuse() returns trigger language plpgsql as 'begin raise insufficient_privilege; end';
      create constraint trigger refuse after insert on audited initially deferred
      for each row execute function refuse()`);
    for (const text of [
      `set local role ${role}; select trunkline.send_message('another', 'a')`,
      'insert into audited values (1)',
    ]) {
      const { lastError } = await runJob(database, clients.pg, (query) => query(text), once);
      expect(lastError).toMatch(/^(permission denied|insufficient_privilege).*$/);
    }
  });
});

describe('The last attempt of a transactional handler', () => {
  const declined = new Error('Declined');
  const ordinary = { runs: 1, phase: 'dead_lettered', lastError: 'Declined' };
  const terminate = 'select pg_terminate_backend(pg_backend_pid())';

  async function failAfter(ending: PromiseLike<unknown>): Promise<never> {
    await ending;
    // The driver may give up on the transaction meanwhile.
    await setImmediate();
    throw declined;
  }

  it.each<[string, () => Promise<object>]>([
    [
      'Knex',
      () => runJob(database, clients.Knex, (_, each: Abortable) => failAfter(each.rollback())),
    ],
    [
      'Knex, with the error',
      () =>
        runJob(database, clients.Knex, (_, each: Abortable) => failAfter(each.rollback(declined))),
    ],
    [
      'Sequelize',
      () => runJob(database, clients.Sequelize, (_, each: Abortable) => failAfter(each.rollback())),
    ],
    [
      'MikroORM',
      () => runJob(database, clients.MikroORM, (_, each: Abortable) => failAfter(each.rollback())),
    ],
  ])('is not repeated if it rolls back and throws on %s', async (_, run) => {
    expect(await run()).toMatchObject(ordinary);
  });

  it.each(['Knex', 'Sequelize'] as const)(
    'is repeated if it loses its connection and then rolls back on %s',
    async (driver) => {
      const found = await runJob(database, clients[driver], (query, each: Abortable) =>
        query(terminate).catch(() => failAfter(each.rollback())),
      );
      expect(found).toMatchObject({ runs: 3 });
    },
  );
});
