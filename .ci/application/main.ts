import rateLimit from '@fastify/rate-limit';
import fastify from 'fastify';
import { type Generated, Kysely, PostgresDialect, sql } from 'kysely';
import pg from 'pg';
import { Trunkline } from 'trunkline';
import { createConsole } from 'trunkline/console';
import plugin from 'trunkline/fastify';
import { createMetrics } from 'trunkline/metrics';
import { migrate } from 'trunkline/migrate';

// A shop whose versions and settings differ from Trunkline's own. It serves the SQS API at /sqs, and needs
// DATABASE_URL, TRUNKLINE_ENCRYPTION_KEY, TRUNKLINE_ROOT_ACCESS_KEY_ID and TRUNKLINE_ROOT_SECRET_ACCESS_KEY.
// PORT and REQUESTS_PER_MINUTE are optional.

interface Tables {
  items: { id: Generated<bigint>; quantity: number };
  'trunkline.queue_backlog': { queue_name: string; visible: bigint };
}

function required(name: string): string {
  const value = process.env[name];
  if (!value) {
    throw new Error(`${name} is not set.`);
  }
  return value;
}

pg.types.setTypeParser(pg.types.builtins.INT8, BigInt);
pg.types.setTypeParser(pg.types.builtins.JSON, String);
pg.types.setTypeParser(pg.types.builtins.JSONB, String);

const databaseUrl = required('DATABASE_URL');
const pool = new pg.Pool({ connectionString: databaseUrl });
const db = new Kysely<Tables>({ dialect: new PostgresDialect({ pool }) });
const trunkline = new Trunkline(db);

await migrate(databaseUrl);
await sql`
  create table if not exists items (id bigserial primary key, quantity integer check (quantity > 0))
`.execute(db);

const app = fastify({ logger: { level: 'warn' } });
pool.on('error', ({ message }) => app.log.warn(message));
await app.register(rateLimit, { max: Number(process.env.REQUESTS_PER_MINUTE ?? 1_000_000) });
await app.register(plugin, {
  pool,
  accessKeys: {
    encryptionKey: required('TRUNKLINE_ENCRYPTION_KEY'),
    rootKey: {
      accessKeyId: required('TRUNKLINE_ROOT_ACCESS_KEY_ID'),
      secretAccessKey: required('TRUNKLINE_ROOT_SECRET_ACCESS_KEY'),
    },
  },
});

const authorize = () => ({ name: 'staff', mayChange: false });
app.all('/admin/jobs*', createConsole({ databaseUrl, path: '/admin/jobs', authorize }));
app.get('/metrics', createMetrics({ databaseUrl }));

app.post<{ Params: { queueName: string }; Body: number }>('/items/:queueName', ({ params, body }) =>
  db.transaction().execute(async (transaction) => {
    await app.trunkline.sendMessage({ ...params, messageBody: 'item' }, transaction);
    await transaction.insertInto('items').values({ quantity: body }).execute();
    return {};
  }),
);

app.post<{ Params: { queueName: string }; Body: number[] }>(
  '/orders/:queueName',
  async ({ params, body }) => {
    let branches: Promise<unknown>[] = [];
    try {
      await trunkline.transaction((transaction) => {
        branches = [
          ...body.map((quantity) => transaction.insertInto('items').values({ quantity }).execute()),
          trunkline.sendMessage({ ...params, messageBody: 'order' }, transaction),
        ];
        return Promise.all(branches);
      });
      return {};
    } finally {
      await Promise.allSettled(branches);
    }
  },
);

app.get<{ Params: { queueName: string } }>('/backlog/:queueName', async ({ params }) => {
  const { visible, json } = await db
    .selectFrom('trunkline.queue_backlog')
    .select(['visible', sql<string>`jsonb_build_object('visible', visible)`.as('json')])
    .where('queue_name', '=', params.queueName)
    .executeTakeFirstOrThrow();
  return { visible: `${visible}`, parsedAs: [typeof visible, typeof json] };
});

const url = await app.listen({ host: '127.0.0.1', port: Number(process.env.PORT ?? 0) });
process.stdout.write(`The shop listens on ${url}\n`);
