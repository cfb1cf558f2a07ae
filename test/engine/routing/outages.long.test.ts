import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from 'pg';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { query } from '../../server/embedded/test-postgres.ts';
import {
  runCommand,
  type ServerProcess,
  startServerProcess,
  useCompiledServer,
} from '../../support/compiled-server.ts';
import { call } from '../../support/plain-requests.ts';
import { RecordedClients, whileUsed } from '../../support/recorded-clients.ts';
import type { Failure } from '../../support/repeatable-calls.ts';
import { during, type Outage, StoppablePostgres } from '../../support/stoppable-postgres.ts';

/**
 * Two servers and three databases, each a PostgreSQL of its own. All of them go away while clients use queues that move
 * from one database to another, and whose dead-letter queues live elsewhere.
 *
 * OUTAGES_MINUTES makes it last longer than the suite can wait. Then the queues move further, too.
 */

const minutes = Number(process.env['OUTAGES_MINUTES'] ?? 0);

const compiled = useCompiledServer();
const databases = [
  new StoppablePostgres('main'),
  new StoppablePostgres('second'),
  new StoppablePostgres('third'),
] as const;
const servers: ServerProcess[] = [];
const serverOutages: Outage[] = [];

const urls = () => servers.map(({ url }) => url);
const environment = () => ({
  TRUNKLINE_DATABASES: databases.map(({ name, url }) => `${name}=${url}`).join(' '),
  LOG_LEVEL: 'error',
});

beforeAll(() => Promise.all(databases.map((database) => database.start())));
afterAll(() => Promise.all(databases.map((database) => database.remove())));

async function killServer(index: number): Promise<void> {
  await during(serverOutages, async () => {
    await servers[index]?.kill('SIGKILL');
    servers[index] = await startServerProcess(compiled, environment());
  });
}

async function create(name: string, home: StoppablePostgres, attributes = {}): Promise<void> {
  const isFifo = name.endsWith('.fifo');
  const answer = await call(urls()[0] ?? '', 'CreateQueue', {
    QueueName: name,
    tags: { 'trunkline:database': home.name },
    Attributes: { ...(isFifo && { FifoQueue: 'true' }), ...attributes },
  });
  expect(answer).toMatchObject({ status: 200 });
}

/** Creates a queue, with its dead-letter queue in another database. */
async function createPair(
  name: string,
  deadLetterQueue: string,
  [home, deadHome]: readonly [StoppablePostgres, StoppablePostgres],
): Promise<RecordedClients> {
  await create(deadLetterQueue, deadHome);
  await create(name, home);
  const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${deadLetterQueue}`;
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn, maxReceiveCount: 3 });
  const input = { QueueUrl: name, Attributes: { RedrivePolicy } };
  expect(await call(urls()[0] ?? '', 'SetQueueAttributes', input)).toMatchObject({ status: 200 });
  const clients = { senders: 4, receivers: 4, timeoutSeconds: 5 };
  return new RecordedClients({ ...clients, name, deadLetterQueue, urls });
}

/** As an operator does it: again, until it has succeeded. */
async function move(name: string, target: StoppablePostgres): Promise<void> {
  const command = ['queues', 'move', name, '--to', target.name];
  while ((await runCommand(compiled, command, environment())).exitCode !== 0) {
    await sleep(200);
  }
}

const everywhere = async (text: string) =>
  (await Promise.all(databases.map(({ url }) => query(url, text)))).flat();

/**
 * Sends to a queue by SQL from every database, and changes its attributes, until the work is done. Each send is entered
 * in a ledger in its transaction, so the queue must end up with exactly those messages.
 */
async function whileSentBySql(name: string, work: () => Promise<void>): Promise<void> {
  await create(name, databases[0]);
  for (const from of databases.slice(1)) {
    await runCommand(compiled, ['queues', 'forward', name, '--from', from.name], environment());
  }
  await everywhere('drop table if exists ledger');
  await everywhere('create table ledger (number serial)');
  let isOver = false;
  const senders = databases.map(async (from) => {
    const body = `'${from.name}-' || number`;
    const send = `with sent as (insert into ledger select from generate_series(1, 3) returning number)
      select trunkline.send_message(
        '${name}', ${body}, message_group_id => '${from.name}', message_deduplication_id => ${body}
      ) from sent`;
    const pool = new Pool({ connectionString: from.url, max: 1 }).on('error', () => {});
    for (let count = 0; !isOver; count += 1) {
      const change = { QueueUrl: name, Attributes: { VisibilityTimeout: `${count}` } };
      await Promise.allSettled([
        pool.query(send),
        count % 10 === 0 && call(urls()[0] ?? '', 'SetQueueAttributes', change),
        sleep(100),
      ]);
    }
    await pool.end();
  });
  try {
    await work();
  } finally {
    isOver = true;
    await Promise.all(senders);
  }
  for (const from of databases) {
    const sent = await query(
      from.url,
      `select '${from.name}-' || number from ledger order by number`,
    );
    const stored = `select body from trunkline.messages
      where group_id = '${from.name}'
        and queue_id = (select id from trunkline.queues where name = '${name}' and forwards_to is null)
      order by id`;
    expect(sent).not.toEqual([]);
    await expect.poll(() => everywhere(stored), { interval: 500 }).toEqual(sent);
  }
}

/** Returns the databases, beginning with another one each time. */
function turned(number: number): [StoppablePostgres, StoppablePostgres, StoppablePostgres] {
  const [one, two, three] = databases;
  const isSecond = number % 3 === 1;
  return number % 3 === 0 ? [one, two, three] : isSecond ? [two, three, one] : [three, one, two];
}

async function playRound(round: number): Promise<void> {
  const [one, two, three] = turned(round);
  const names = { standard: `round-${round}`, fifo: `round-${round}.fifo` };
  const dead = { standard: `dead-${round}`, fifo: `dead-${round}.fifo` };
  const moving = [
    await createPair(names.standard, dead.standard, [two, three]),
    await createPair(names.fifo, dead.fifo, [three, one]),
  ];
  const staying = await Promise.all(
    databases.map(async (home) => {
      const name = `${home.name}-${round}`;
      await create(name, home);
      const options = { name, urls, senders: 1, receivers: 1, timeoutSeconds: 5 };
      return { home, clients: new RecordedClients(options) };
    }),
  );
  /** Resolves when the queues of the databases that are up were used. */
  const progress = async (down?: StoppablePostgres) => {
    const used = staying.filter(({ home }) => home !== down);
    await Promise.all(used.map(({ clients }) => clients.progress(10)));
  };

  const all = [...moving, ...staying.map(({ clients }) => clients)];
  await whileUsed(all, async () => {
    for (const leg of minutes > 0 ? [0, 1, 2] : [0]) {
      const [here, next, last] = turned(round + leg);
      await progress();
      const moves = [
        move(names.standard, here),
        move(names.fifo, next),
        move(`sql-${round}.fifo`, last),
      ];
      if (leg > 0) {
        moves.push(move(dead.standard, here), move(dead.fifo, next));
      }
      const moved = Promise.all(moves);
      await next.without(() => progress(next));
      await Promise.all([killServer(0), here.kill(), progress(here)]);
      if (minutes > 0) {
        // A server starts without any database but the main one.
        await (last === databases[0] ? next : last).without(() => killServer(1));
      }
      await moved;
      if (minutes > 0) {
        // A cut-over that an outage has interrupted takes 20 seconds to start again.
        const unfinished = `select name, to_json(move) from trunkline.queue_moves as move
          join trunkline.queues on id = queue_id`;
        await expect
          .poll(() => everywhere(unfinished), { interval: 500, timeout: 120_000 })
          .toEqual([]);
      }
    }
    await progress();
  });

  for (const clients of all) {
    expect(clients.findFaults()).toEqual([]);
  }
  // Only queues of a database that is down are refused, and only a server that was killed gives no answer.
  for (const { home, clients } of staying) {
    expect(unexplained(clients.refusals, home.outages)).toEqual([]);
  }
  const unanswered = all.flatMap((clients) => clients.unanswered);
  expect(unexplained(unanswered, serverOutages)).toEqual([]);
}

function unexplained(failures: readonly Failure[], outages: readonly Outage[]): Failure[] {
  return failures.filter(
    (failure) =>
      !outages.some(({ startMs, endMs }) => failure.endMs >= startMs && failure.startMs <= endMs),
  );
}

it('keeps every guarantee while servers and databases go away and come back', {
  timeout: (10 + minutes) * 60_000,
}, async () => {
  servers.push(
    await startServerProcess(compiled, environment()),
    await startServerProcess(compiled, environment()),
  );
  const endMs = performance.now() + minutes * 60_000;
  let round = 0;
  do {
    await whileSentBySql(`sql-${round}.fifo`, () => playRound(round));
    round += 1;
  } while (performance.now() < endMs);
});
