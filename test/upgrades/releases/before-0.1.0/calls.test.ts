import { beforeAll, expect, it } from 'vitest';
import { Trunkline } from '../../../../src/client/index.ts';
import { attributesMd5, textMd5 } from '../../../../src/sqs/message-attributes.ts';
import { useDatabase } from '../../../support/database.ts';
import { onlyItem } from '../../../support/values.ts';

const { pool } = useDatabase();
const queues = new Trunkline(pool);
const attributes = {
  a: { DataType: 'String', StringValue: 'é' },
  B: { DataType: 'Binary', BinaryValue: 'AAH/' },
};

beforeAll(async () => {
  await pool.query(`select trunkline.create_queue(unnest('{q,visibility,library}'::text[]))`);
});

async function delayOf(messageId: string): Promise<number> {
  const { rows } = await pool.query(
    'select extract(epoch from visible_at - sent_at)::integer as seconds from trunkline.messages where message_id = $1',
    [messageId],
  );
  return rows[0].seconds;
}

it('accepts delay => and returns digests', async () => {
  const send = `select * from trunkline.send_message($1, $2, delay => $3, message_attributes => $4)`;
  const sent = onlyItem(
    (await pool.query(send, ['q', 'a', '1 minute 0.5 seconds', attributes])).rows,
  );
  expect(sent).toMatchObject({
    md5_of_message_body: textMd5('a'),
    md5_of_message_attributes: attributesMd5(attributes),
  });
  expect(await delayOf(sent.message_id)).toBe(61);
  for (const delay of ['-0.5 seconds', '1000 years']) {
    await expect(pool.query(send, ['q', 'a', delay, null])).rejects.toMatchObject({
      code: 'TQ012',
    });
  }
});

it.each([`array[interval '1 minute', null]`, `delays => '{1 minute, null}'`])(
  'accepts a batch with %s',
  async (delays) => {
    const { rows } = await pool.query(
      `select * from trunkline.send_message_batch('q', '{a,b}', ${delays})`,
    );
    expect(rows).toMatchObject([
      { entry: '1', md5_of_message_body: textMd5('a'), md5_of_message_attributes: null },
      { entry: '2', md5_of_message_body: textMd5('b') },
    ]);
    expect(await Promise.all(rows.map((row) => delayOf(row.message_id)))).toEqual([60, 0]);
  },
);

it.each([`array[interval '0']`, `'{0}'`, 'array[0]'])(
  'changes visibility by %s',
  async (timeouts) => {
    await queues.sendMessage({ queueName: 'visibility', messageBody: timeouts });
    await pool.query(
      `select trunkline.change_message_visibility_batch('visibility', array[receipt_handle], ${timeouts})
    from trunkline.receive_message('visibility')`,
    );
    expect(
      await queues.receiveMessages({ queueName: 'visibility', visibilityTimeout: 600 }),
    ).toMatchObject([{ body: timeouts, receiveCount: 2 }]);
  },
);

it('resolves every current call to the current function, however its arguments are typed', async () => {
  const calls = {
    send_message: [
      `'a'`,
      `'a'::varchar, null`,
      `'a'::text, '1'`,
      `'a', 1, '{}'::jsonb`,
      `'1'::jsonb`,
      `'a', delay_seconds => '1'`,
    ],
    send_message_batch: [`'{a}'`, `'{a}', '{1}'`, `array['a'], null, null`, `array['a'], array[1]`],
  };
  for (const type of ['', '::text', '::varchar', '::name', '::char(1)']) {
    for (const [name, argumentLists] of Object.entries(calls)) {
      for (const list of argumentLists) {
        const text = `select * from trunkline.${name}('q'${type}, ${list})`;
        expect((await pool.query(text)).fields, text).toHaveLength(2);
      }
    }
  }
});

it('returns digests from the library without changing the JSON of its results', async () => {
  const queueName = 'library';
  const messageAttributes = {
    a: { dataType: 'String', stringValue: 'é' },
    B: { dataType: 'Binary', binaryValue: Uint8Array.of(0, 1, 255) },
  };
  const sent = await queues.sendMessageBatch({
    queueName,
    entries: [{ messageBody: 'a', messageAttributes }, { messageBody: 'b' }],
  });
  expect(sent.map((one) => [one.md5OfMessageBody, one.md5OfMessageAttributes])).toEqual([
    [textMd5('a'), attributesMd5(attributes)],
    [textMd5('b'), undefined],
  ]);
  const received = onlyItem(await queues.receiveMessages({ queueName }));
  expect(received.md5OfBody).toBe(textMd5(received.body));
  expect(JSON.stringify([sent, received])).not.toContain('md5Of');
  expect(Object.assign(received, { md5OfBody: 'mine' }).md5OfBody).toBe('mine');
});
