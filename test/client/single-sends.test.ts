import { expect, it, vi } from 'vitest';
import { type MessageToSend, Trunkline } from '../../src/client/index.ts';
import { useDatabase } from '../support/database.ts';
import { openSession } from '../support/sessions.ts';

const database = useDatabase();
const { pool } = database;
const trunkline = new Trunkline(pool);

const messageAttributes = { tenant: { dataType: 'String', stringValue: 'a "b"' } };

it('sends one message in one round trip, without the functions for batches', async () => {
  await trunkline.createQueue({ queueName: 'lean' });
  const session = await openSession(database);
  await session.query(`set track_functions = 'all'; begin`);
  const query = vi.fn((text: string, values: unknown[]) => session.query(text, values));
  const plain = { queueName: 'lean', messageBody: 'a' };
  const options = { messageAttributes, delaySeconds: 1, messageGroupId: 'g', traceHeader: 't' };

  await trunkline.sendMessage(plain, { query });
  await new Trunkline({ query }).sendMessage({ ...plain, ...options });

  expect(query).toHaveBeenCalledTimes(2);
  const { rows } = await session.query(
    `select funcname, calls::integer from pg_stat_xact_user_functions
    where funcname in ('_send_message', '_send_to_queue')`,
  );
  expect(rows).toEqual([{ funcname: '_send_message', calls: 2 }]);
  await session.query('rollback');
});

const messages: Partial<MessageToSend>[] = [
  {},
  { messageBody: '' },
  { messageBody: 'NULL' },
  { messageBody: '{"a", \\ ✓}' },
  { messageAttributes },
  { messageAttributes: {} },
  { messageAttributes: { bytes: { dataType: 'Binary', binaryValue: new Uint8Array([0, 1]) } } },
  { messageAttributes: { wrong: { dataType: 'Number', stringValue: 'x' } } },
  { delaySeconds: 1.2 },
  { delaySeconds: -1 },
  { delaySeconds: 1e21 },
  { messageGroupId: '' },
  { messageGroupId: 'a"\\b' },
  { messageGroupId: '\0' },
  { messageDeduplicationId: 'd' },
  { traceHeader: 'Root=1' },
  { traceHeader: '\uD83D' },
];

it.each(['q', 'q.fifo'])('treats a single message as it does a batch, in %s', async (queueName) => {
  const isFifo = queueName.endsWith('.fifo');
  const attributes = isFifo ? { FifoQueue: true, ContentBasedDeduplication: true } : {};
  await trunkline.createQueue({ queueName, attributes });
  const session = await openSession(database);

  async function outcomeOf(entries: MessageToSend[]) {
    await session.query('begin');
    try {
      const [sent] = await trunkline.sendMessageBatch({ queueName, entries }, session);
      const { rows } = await session.query(
        `select body, attributes, group_id, deduplication_id, trace_header,
          round(extract(epoch from nullif(visible_at, '-infinity') - sent_at)) as delay
        from trunkline.messages where message_id = $1`,
        [sent?.messageId],
      );
      return { stored: rows[0], hasSequenceNumber: sent?.sequenceNumber !== undefined };
    } catch (error) {
      return { code: Object(error).code };
    } finally {
      await session.query('rollback');
    }
  }

  const usual = { messageBody: 'body', ...(isFifo && { messageGroupId: 'g' }) };
  expect(await outcomeOf([usual])).toMatchObject({ stored: { body: 'body' } });
  for (const fields of messages) {
    const message = { ...usual, ...fields };
    expect(await outcomeOf([message]), JSON.stringify(fields)).toEqual(
      await outcomeOf([message, { ...usual, messageBody: 'other' }]),
    );
  }
});
