import { expect, it } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { createQueue } from '../../support/sql-api-calls.ts';

const { pool } = useDatabase();
const trunkline = new Trunkline(pool);

it.each(['[0:1]={"not valid",a}', '{{a},{"not valid"}}'])(
  'validates every element of the array %s',
  async (groupIds) => {
    await expect(
      pool.query(
        `select trunkline.send_message_batch($1, array['a', 'b'], message_group_ids => $2)`,
        [await createQueue(pool), groupIds],
      ),
    ).rejects.toThrow('Value not valid for parameter MessageGroupId');
  },
);

it('applies the size limit to each body together with its own attributes', async () => {
  const queueName = await createQueue(pool, { MaximumMessageSize: 1_024 });
  const send = (valueBytes: number) =>
    trunkline.sendMessageBatch({
      queueName,
      entries: [
        { messageBody: 'x'.repeat(1_024) },
        {
          messageBody: 'x',
          messageAttributes: { a: { dataType: 'String', stringValue: 'x'.repeat(valueBytes) } },
        },
      ],
    });
  expect(await send(1_016)).toHaveLength(2);
  await expect(send(1_017)).rejects.toThrow('shorter than 1024 bytes');
});

it('keeps the values of a mixed batch with their messages', async () => {
  const queueName = await createQueue(pool);
  const entries = [
    { messageBody: 'NULL' },
    {
      messageBody: '{"a":"\\u0001"},\n😀',
      messageAttributes: { a: { dataType: 'Number.int', stringValue: '1' } },
    },
    { messageBody: ' ', messageAttributes: {}, traceHeader: 'Root=1' },
    { messageBody: "$1 ? '", messageGroupId: 'null' },
  ];
  const sent = await trunkline.sendMessageBatch({ queueName, entries });
  const received = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10 });
  expect(sent.map(({ messageId }) => received.find((one) => one.messageId === messageId))).toEqual(
    entries.map(({ messageBody: body, messageAttributes = {}, traceHeader, messageGroupId }) =>
      expect.objectContaining({ body, messageAttributes, traceHeader, messageGroupId }),
    ),
  );
});

it.each([
  [[''], 'MissingParameter'],
  [['a', ''], 'MissingParameter'],
  [['a\u0001b'], 'InvalidMessageContents'],
])('rejects the bodies %j instead of dropping or splitting one', async (bodies, code) => {
  const queueName = await createQueue(pool);
  const entries = bodies.map((messageBody) => ({ messageBody }));
  await expect(trunkline.sendMessageBatch({ queueName, entries })).rejects.toMatchObject({ code });
});
