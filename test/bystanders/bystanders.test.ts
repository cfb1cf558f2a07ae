import Fastify, { type FastifyRequest } from 'fastify';
import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { isChange } from '../../src/admin/console/access/read-only.ts';
import { Console } from '../../src/admin/console/console.ts';
import { operations } from '../../src/api/operations/registry.ts';
import { snsActions } from '../../src/api/sns/service.ts';
import { readConfig } from '../../src/config/config.ts';
import { useDatabase } from '../support/database.ts';
import { type Api, type Apis, openApis } from './apis.ts';
import { type Change, saveFixture, undoChanges } from './changes.ts';
import { type Call, effects } from './effects.ts';
import { account, createFixture, kinds, type Target } from './fixture.ts';
import { consoleCalls, snsCalls, sqsCalls } from './http-calls.ts';
import { sqlCalls } from './sql-calls.ts';

// Every public call that changes something must change its target, and no other row of any table.

const tables: Record<Api, Call[]> = {
  SQL: sqlCalls,
  SQS: sqsCalls,
  SNS: snsCalls,
  console: consoleCalls,
};

const databases = { standard: useDatabase(), limited: useDatabase(), FIFO: useDatabase() };

const isReading = (action: string): boolean => /^(Get|List)/.test(action);

const changingCalls: Record<Api, () => Promise<string[]>> = {
  async SQL() {
    const { rows } = await databases.standard.pool.query<{ proname: string }>(
      `select proname from pg_proc
      where pronamespace = 'trunkline'::regnamespace and proname !~ '^_' and provolatile = 'v'`,
    );
    // This one is volatile, but changes nothing.
    return rows.map(({ proname }) => proname).filter((name) => name !== 'matches_filter_policy');
  },
  SQS: async () => [...operations.keys()].filter((action) => !isReading(action)),
  // ConfirmSubscription refuses every token.
  SNS: async () =>
    snsActions
      .map(({ action }) => action)
      .filter((action) => !isReading(action) && action !== 'ConfirmSubscription'),
  async console() {
    const paths: string[] = [];
    const app = Fastify().addHook('onRoute', ({ method, url, config = {} }) => {
      const requests = [method].flat().map((each) => ({ method: each, routeOptions: { config } }));
      if ((requests as FastifyRequest[]).some(isChange)) {
        paths.push(url.replace('/console/api/', ''));
      }
    });
    new Console(readConfig({})).addTo(app);
    await app.ready();
    await app.close();
    return paths;
  },
};

it.each(Object.keys(tables) as Api[])('has a row for every changing call of %s', async (api) => {
  expect(new Set(tables[api].map(([name]) => name))).toEqual(new Set(await changingCalls[api]()));
});

const isWithin = (path: string, parent: string): boolean => `${path}/`.startsWith(`${parent}/`);

function compare(changes: Change[], expected: string[]): Record<string, string[]> {
  const isExpected = ({ path, isBookkeeping }: Change): boolean =>
    expected.some((each) => isWithin(path, each) || (isBookkeeping && isWithin(each, path)));
  const bystanders = changes.filter((change) => !isExpected(change));
  return {
    unchangedTargets: expected.filter(
      (each) => !changes.some(({ path, isBookkeeping }) => !isBookkeeping && isWithin(path, each)),
    ),
    changedBystanders: [...new Set(bystanders.map(({ path, table }) => `${path} (${table})`))],
  };
}

describe.each(kinds)('With %s queues', (kind) => {
  const database = databases[kind];
  const session = new Client({ connectionString: database.url });
  let target: Target;
  let apis: Apis;

  beforeAll(async () => {
    await session.connect();
    target = await createFixture(session, kind);
    apis = await openApis(database, session);
    await saveFixture(session);
  });

  afterAll(async () => {
    await session.end();
    await apis?.close();
  });

  describe.each(Object.keys(tables) as Api[])('in %s', (api) => {
    const rows = tables[api].filter(([, , , only = kinds]) => only.includes(kind));

    it.each(rows)('%s changes only its target: %s', async (name, effect, input) => {
      let changes: Change[];
      try {
        // This leaves a namesake in the server's cache of queues.
        if (api === 'SQS') {
          await apis.ofNamesake.SQS('GetQueueUrl', { QueueName: target.queue });
        }
        await apis.ofTarget[api](name, input(target));
      } finally {
        changes = await undoChanges(session);
      }
      // Maintenance keeps the books of every queue.
      const relevant = changes.filter(
        ({ isBookkeeping }) => effect !== 'maintain' || !isBookkeeping,
      );
      const expected = effects[effect](target).map((path) => `${account}/${path}`);
      expect(compare(relevant, expected)).toEqual({
        unchangedTargets: [],
        changedBystanders: [],
      });
    });
  });
});
