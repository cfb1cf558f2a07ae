import postgres from 'postgres';
import { describe, expect, it, onTestFinished } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { createQueue } from '../../support/sql-api-calls.ts';

const database = useDatabase();
const { pool } = database;

/** What pgx makes of a `[]byte` when it does not know the parameter's type. */
const hexadecimal = (text: string): string => `\\x${Buffer.from(text).toString('hex')}`;

const mangled = [
  { body: '[object Object]', remedy: 'JSON.stringify(value)' },
  { body: hexadecimal('{"order":7}'), remedy: 'string(body)' },
  { body: hexadecimal(' ["é"]\n'), remedy: 'string(body)' },
];

/** Returns the name of a new queue, and of a topic that delivers to it. */
async function createDestination(): Promise<string> {
  const name = await createQueue(pool);
  await pool.query('select trunkline.create_topic($1)', [name]);
  await pool.query(`select trunkline.subscribe($1, $1, '{"RawMessageDelivery": "true"}')`, [name]);
  return name;
}

async function storedBodies(queue: string): Promise<Set<string>> {
  const { rows } = await pool.query(
    'select body from trunkline.queue_messages where queue_name = $1',
    [queue],
  );
  return new Set(rows.map((row) => row.body));
}

describe.each(['send', 'send_message', 'publish'])('%s with a text body', (call) => {
  it('refuses what a driver has mangled, and names the remedy', async () => {
    const name = await createDestination();
    for (const { body, remedy } of mangled) {
      await expect(
        pool.query(`select trunkline.${call}($1, $2)`, [name, body]),
      ).rejects.toMatchObject({ code: 'TQ014', message: expect.stringContaining(remedy) });
    }
  });

  it('stores what only looks like that', async () => {
    const name = await createDestination();
    const bodies = [
      '{"text":"[object Object]"}',
      hexadecimal('{no JSON}'),
      hexadecimal('7'),
      hexadecimal('['.repeat(100_000)),
      '\\x7bff007d',
      '\\x7b7',
      '\\xylophone',
      '\\x',
    ];
    await pool.query(`select trunkline.${call}($1, unnest($2::text[]))`, [name, bodies]);
    expect(await storedBodies(name)).toEqual(new Set(bodies));
  });
});

it.each(['send_message_batch', 'publish_batch'])(
  '%s, which the library calls, accepts any body',
  async (call) => {
    const name = await createDestination();
    for (const { body } of mangled) {
      await pool.query(`select trunkline.${call}($1, array[$2::text])`, [name, body]);
    }
    expect(await storedBodies(name)).toEqual(new Set(mangled.map(({ body }) => body)));
  },
);

it('refuses what postgres.js 3 makes of an object', async () => {
  const queue = await createQueue(pool);
  const sql = postgres(database.url, { max: 1 });
  onTestFinished(() => sql.end());
  await expect(
    sql`select trunkline.send(${queue}, ${{ order: 7 } as never})`,
  ).rejects.toMatchObject({ code: 'TQ014', message: expect.stringContaining('JSON.stringify') });
});
