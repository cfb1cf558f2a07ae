import { expect, it } from 'vitest';
import { type MessageFilter, Trunkline } from '../../../src/client/index.ts';
import { filterNames } from '../../../src/core/messages/filter-names.ts';
import { commandsFor } from '../../support/command.ts';
import { useDatabase } from '../../support/database.ts';
import { createQueue } from '../../support/sql-api-calls.ts';

const database = useDatabase();
const { pool } = database;
const trunkline = new Trunkline(pool);

async function queueWith(bodies: string[]): Promise<string> {
  const queue = await createQueue(pool);
  await pool.query('select trunkline.send_message_batch($1, $2::text[])', [queue, bodies]);
  return queue;
}

async function search(queueName: string, json: MessageFilter['json']): Promise<string[]> {
  const found = await Array.fromAsync(trunkline.searchMessages({ queueName, filter: { json } }));
  return found.map(({ body }) => body);
}

const nested = (levels: number) => `${'['.repeat(levels)}1${']'.repeat(levels)}`;

const customer42 = {
  matching: [
    '{"customer":42}',
    '{"customer":"42"}',
    ' \n{"a": null, "customer": 42.0}',
    '{"\\u0063ustomer":42}',
    '{"customer":42,"nul":"\\u0000","half":"\\ud83d","huge":1e999999}',
    `{"customer":42,"long":"${'a'.repeat(10_000)}"}`,
  ],
  others: [
    '{"customer":420}',
    '{"customer":"042"}',
    '{"customer":[42]}',
    '{"order":{"customer":42}}',
    '[{"customer":42}]',
    '{"customer":42',
    '42',
    `{"deep":${nested(100_000)}}`,
  ],
};

it.each<[MessageFilter['json'], { matching: string[]; others: string[] }]>([
  [{ customer: 42 }, customer42],
  [{ customer: '42' }, customer42],
  [{ customer: 42n }, customer42],
  [{ id: '042' }, { matching: ['{"id":"042"}'], others: ['{"id":42}'] }],
  [{ id: -1.5 }, { matching: ['{"id":-1.5}', '{"id":"-1.5"}'], others: ['{"id":1.5}'] }],
  [{ paid: true }, { matching: ['{"paid":true}'], others: ['{"paid":"true"}', '{"paid":1}'] }],
  [
    '{"id": 9007199254740993}',
    {
      matching: ['{"id":9007199254740993}', '{"id":"9007199254740993"}'],
      others: ['{"id":9007199254740992}'],
    },
  ],
  [
    { a: { b: 1, c: 'x' }, items: [{ id: 2 }, 3] },
    {
      matching: ['{"a":{"b":"1","c":"x","d":0},"items":[3,4,{"id":"2","n":1}]}'],
      others: [
        '{"a":{"b":1},"items":[{"id":2},3]}',
        '{"a":{"b":1,"c":"x"},"items":[{"id":2}]}',
        '{"a":[{"b":1,"c":"x"}],"items":[{"id":2},3]}',
      ],
    },
  ],
  [
    { '"$ %s\\': 'Zoë\n") || ("' },
    { matching: [JSON.stringify({ '"$ %s\\': 'Zoë\n") || ("' })], others: ['{"a":1}'] },
  ],
])('finds the bodies that contain %o', async (json, { matching, others }) => {
  expect(await search(await queueWith([...others, ...matching]), json)).toEqual(matching);
});

it('looks at the published message in an envelope', async () => {
  const queue = await createQueue(pool);
  await pool.query(
    `select trunkline.create_topic($1), trunkline.subscribe($1, $1),
      trunkline.publish($1, '{"customer": 42}'), trunkline.publish($1, '{"customer": 43}')`,
    [queue],
  );
  expect(await search(queue, { customer: 42 })).toHaveLength(1);
  expect(await search(queue, { Type: 'Notification' })).toEqual([]);
});

it('names a message that may match and cannot be read', async () => {
  const queue = await queueWith([`{"customer":42,"deep":${nested(100_000)}}`]);
  await expect(search(queue, { customer: 42 })).rejects.toThrow(/The message \S{36} may match/);
});

it.each<unknown>([
  null,
  42,
  'customer',
  [{ customer: 42 }],
  {},
  { customer: null },
  { customer: '' },
  { customer: [] },
  { customer: {} },
  { customer: Number.NaN },
  { tenant: 1, customer: undefined },
  { tenant: 1, customer: () => 42 },
  { order: { customer: undefined, tenant: 1 } },
  { 'a\0': 1 },
  { a: '\ud83d' },
  { a: 'a'.repeat(1_024) },
  `{"a":${nested(40)}}`,
  '{"a":1e999999}',
])('refuses the value %#', async (json) => {
  await expect(search(await createQueue(pool), json as object)).rejects.toThrow(
    /for parameter json is invalid|json.* must be an object/,
  );
});

it('is among the same filters in SQL as in the commands and the console', async () => {
  const refusal = await pool
    .query(`select trunkline._check_message_filter('{"unknown": "a"}')`)
    .catch((error) => error.message);
  const [, list] = refusal.split('The filters are ');
  expect(list.match(/\b(?!and\b)\w+/g)).toEqual(filterNames);
});

it('is the option --body-json of the commands', async () => {
  const { run, runJson } = commandsFor(database, { allowsRemarks: true });
  const queue = await queueWith(['{"id":1}', '{"id":"2"}', '{"id":3}', '{"id":20}']);
  expect(await runJson(['peek', queue, '--body-json', '{"id": 2}'])).toHaveLength(1);
  for (const [id, command] of ['discard', 'erase'].entries()) {
    const words = [command, queue, '--body-json', `{"id": ${id + 1}}`, '--yes'];
    expect(await runJson(words)).toMatchObject({ matched: 1, done: 1 });
  }
  expect(await run(['erase', queue, '--body-json', '{id: 3}', '--yes'])).toMatchObject({
    exitCode: 1,
    errors: expect.stringContaining('Must be a JSON object'),
  });
  expect(await runJson(['peek', queue])).toHaveLength(2);
});
