import { expect, it } from 'vitest';
import { type MessageToSend, Trunkline } from '../../src/client/index.ts';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';

/** `trunkline export` and `trunkline import`. */

const database = useDatabase();

const { run } = commandsFor(database);
const trunkline = new Trunkline(database.pool);

/** Everything that an import has to preserve. */
async function contentsOf(queue: string) {
  const { rows } = await database.pool.query(
    `select
      body, message_attributes, message_group_id, message_deduplication_id, state,
      round(extract(epoch from visible_at - clock_timestamp()) / 100) as hundreds_of_seconds
    from trunkline.message_peek($1, 1000)
    order by body collate "C"`,
    [queue],
  );
  return rows;
}

it('moves all messages of a standard queue to another, with attributes, groups and delays', async () => {
  await trunkline.createQueue({ queueName: 'old' });
  await trunkline.createQueue({ queueName: 'new', attributes: { DelaySeconds: 900 } });
  const entries: MessageToSend[] = [
    {
      messageBody: 'two\nlines, and \u2028 a \u009b third "quoted" 🚂',
      messageAttributes: {
        bytes: { dataType: 'Binary.png', binaryValue: Buffer.from([0, 255]) },
        price: { dataType: 'Number', stringValue: '1.50' },
      },
      messageGroupId: 'tenant',
      traceHeader: 'Root=1-5759e988-bd862e3fe1be46a994272793',
    },
    { messageBody: 'later', delaySeconds: 600 },
    ...Array.from({ length: 699 }, (_, number) => ({ messageBody: `message ${number}` })),
    { messageBody: 'urgent', priority: 1 },
  ];
  await trunkline.sendMessageBatch({ queueName: 'old', entries });
  const exported = await run(['export', 'old']);
  expect(exported).toMatchObject({ exitCode: 0, errors: 'Messages exported: 702.\n' });
  expect(exported.output).not.toContain('\u009b');
  expect(await run(['import', 'new', '--json'], exported.output)).toEqual({
    exitCode: 0,
    errors: '',
    output: '{\n  "sent": 702\n}\n',
  });
  const contents = await contentsOf('new');
  expect(contents).toHaveLength(702);
  expect(contents).toEqual(await contentsOf('old'));
  const { rows } = await database.pool.query(
    'select count(*)::integer as count from trunkline.messages where trace_header is not null',
  );
  expect(rows).toEqual([{ count: 2 }]);
  expect(await trunkline.receiveMessages({ queueName: 'new', visibilityTimeout: 0 })).toMatchObject(
    [{ body: 'urgent' }],
  );
});

it('imports a priority that is a String, and warns once of a name in the wrong case', async () => {
  await trunkline.createQueue({ queueName: 'cases' });
  const line = (name: string): string =>
    `{"MessageBody":"${name}","MessageAttributes":{"${name}":{"DataType":"String","StringValue":"2"}}}\n`;
  const input = line('other') + line('trunkline.priority').repeat(501) + line('Trunkline.Priority');
  expect(await run(['import', 'cases'], input)).toEqual({
    exitCode: 0,
    errors: expect.stringMatching(/^Line 2: .* trunkline\.priority .* Trunkline\.Priority\.\n$/),
    output: 'Messages sent: 503.\n',
  });
  expect(await trunkline.receiveMessages({ queueName: 'cases' })).toMatchObject([
    { body: 'Trunkline.Priority' },
  ]);
});

it.each([
  [
    'Line 317',
    `${'{"MessageBody":"ok"}\n'.repeat(316)}{"MessageBody":"\\u001b"}\n${'{"MessageBody":""}\n'.repeat(200)}`,
  ],
  ['Message 2 of the document at line 1', '[{"MessageBody":"ok"},{"MessageBody":"\\u0000"}]'],
])(
  'names the first invalid message, %s, and sends nothing of its batch',
  async (location, input) => {
    await trunkline.createQueue({ queueName: 'strict' });
    const { exitCode, errors } = await run(['import', 'strict'], input);
    expect(exitCode).toBe(1);
    expect(errors).toMatch(
      new RegExp(
        `^${location} could not be sent: Invalid binary character.*\nNothing was sent.\n$`,
      ),
    );
    expect(await contentsOf('strict')).toEqual([]);
  },
);

it('keeps the order of a FIFO queue, and adds nothing when it is repeated', async () => {
  const attributes = { FifoQueue: true };
  await trunkline.createQueue({ queueName: 'old.fifo', attributes });
  await trunkline.createQueue({ queueName: 'new.fifo', attributes });
  for (const id of ['c', 'a', 'b']) {
    const message = { messageBody: id, messageGroupId: 'g', messageDeduplicationId: 'the-same' };
    await trunkline.sendMessage({ queueName: 'old.fifo', ...message });
    // As after five minutes.
    await database.pool.query('delete from trunkline.deduplications');
  }
  const { output } = await run(['export', 'old.fifo']);
  await run(['import', 'new.fifo'], output);
  expect((await run(['import', 'new.fifo'], output)).exitCode).toBe(0);
  const request = { queueName: 'new.fifo', maxNumberOfMessages: 10 };
  const received = await trunkline.receiveMessages(request);
  expect(received.map(({ body }) => body)).toEqual(['c', 'a', 'b']);
});

it('says from which line an import can go on', async () => {
  await trunkline.createQueue({ queueName: 'resumed' });
  const line = (body: string) => `{"MessageBody":"${body}"}\n`;
  const lines = Array.from({ length: 500 }, () => line('x')).join('');
  const refused = await run(['import', 'resumed'], `${lines}${line('y')}${line('')}`);
  expect(refused).toMatchObject({ exitCode: 1, output: '' });
  expect(refused.errors).toMatch(/^Line 502 could not be sent: .*MessageBody/);
  expect(refused.errors).toContain('--skip 500');
  expect(await contentsOf('resumed')).toHaveLength(500);
  const rest = ['import', 'resumed', '--skip', '500'];
  expect((await run(rest, `${lines}${line('y')}`)).output).toBe('Messages sent: 1.\n');
  expect(await contentsOf('resumed')).toHaveLength(501);

  const wrong = await run(['import', 'resumed'], `${line('z')}{"Body":"z"}\n`);
  expect(wrong.errors).toMatch(/^Line 2 does not have the parameters of SendMessage/);
  expect(wrong.errors).toContain('Nothing was sent.');
  expect(await contentsOf('resumed')).toHaveLength(501);
});

it('counts blank lines for --skip', async () => {
  await trunkline.createQueue({ queueName: 'spaced' });
  const lines = '\n{"MessageBody":"x"}\n'.repeat(501);
  expect((await run(['import', 'spaced'], `${lines}?`)).errors).toMatch(
    /^Line 1003 .*--skip 1000\./s,
  );
  expect((await run(['import', 'spaced', '--skip=1000'], lines)).output).toBe(
    'Messages sent: 1.\n',
  );
});

it('needs a queue', async () => {
  for (const words of [
    ['export', 'missing'],
    ['import', 'missing'],
  ]) {
    const { exitCode, errors } = await run(words, '{"MessageBody":"x"}');
    expect(exitCode).toBe(1);
    expect(errors).toMatch(/The specified queue does not exist/);
  }
});
