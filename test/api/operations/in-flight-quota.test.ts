import { expect, it } from 'vitest';
import { defaults } from '../../../src/sqs/defaults.ts';
import {
  describeOverBothProtocols,
  queueName,
  refusal,
  timed,
} from '../../support/both-protocols.ts';
import { inMainDatabase } from '../../support/other-databases.ts';
import { runLength } from '../../support/run-length.ts';

// Above 20,000, room appears only with the next sample.
const quota = runLength({ quick: 1_000, full: 20_000 });

describeOverBothProtocols(
  'A standard queue',
  (sqs) => {
    /** Puts messages into a queue as if somebody had received and not yet deleted them. */
    async function fillInFlight(queueUrl: string, count: number): Promise<void> {
      const client = await sqs.database.pool.connect();
      try {
        await client.query('begin');
        // Counts are folded by transaction id, so every writer has one before it draws the id of a delta.
        await client.query('select pg_current_xact_id()');
        await client.query(
          `with queue as (select id from trunkline.queues where name = $1),
        stored as (
          insert into trunkline.messages (
            queue_id, id, visible_at, sent_at, received_at, first_received_at, receive_count,
            receipt_nonce, message_id, sender_id, body
          )
          select
            queue.id, nextval('trunkline.messages_id_seq'), now() + interval '1 hour', now(), now(), now(),
            1, uuid_send(gen_random_uuid()), gen_random_uuid(), '000000000000', 'x'
          from queue, generate_series(1, $2)
        )
        insert into trunkline.count_deltas (queue_id, added, removed) select id, $2, 0 from queue`,
          [queueName(queueUrl), count],
        );
        await client.query('commit');
      } finally {
        client.release();
      }
    }

    it('stops at the quota of messages in flight', async () => {
      const url = await sqs.createQueue({}, undefined, inMainDatabase);
      await fillInFlight(url, quota - 1);
      await Promise.all(['a', 'b', 'c'].map((body) => sqs.send(url, body)));
      const last = await sqs.receiveOne(url, { MaxNumberOfMessages: 10 });
      expect(await sqs.counts(url)).toEqual({ visible: 2, inFlight: quota, delayed: 0 });

      expect(await refusal(sqs.receive(url))).toMatchObject({ code: 'OverLimit', status: 403 });
      const { answer, tookMs } = await timed(() => sqs.receive(url, { WaitTimeSeconds: 1 }));
      expect(answer).toEqual([]);
      expect(tookMs).toBeGreaterThanOrEqual(990);

      // Stored messages have no quota, and every one that leaves flight makes room for another.
      await sqs.send(url, 'one more');
      await sqs.change(url, last, 0);
      const another = await sqs.receiveOne(url, { MaxNumberOfMessages: 10 });
      expect(await sqs.counts(url)).toEqual({ visible: 3, inFlight: quota, delayed: 0 });
      await sqs.delete(url, another);
      await sqs.receiveOne(url, { MaxNumberOfMessages: 10 });
      expect(await sqs.counts(url)).toEqual({ visible: 2, inFlight: quota, delayed: 0 });
    });
  },
  { inFlightLimits: { ...defaults.inFlightLimits, standard: quota } },
);
