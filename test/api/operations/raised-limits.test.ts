import { describe, expect, it } from 'vitest';
import { describeOverBothProtocols, queueName, refusal } from '../../support/both-protocols.ts';
import { useDatabase } from '../../support/database.ts';
import { call, createQueue } from '../../support/plain-requests.ts';
import { openServer, useServer } from '../../support/server.ts';
import { call as callSql, receiveOne, send } from '../../support/sql-api-calls.ts';

const day = 86_400;
const mebibyte = 1_048_576;

const delayAdvice = (seconds: number) =>
  `This limit (${seconds} seconds) depends on TRUNKLINE_DELAY_LIMIT_SECONDS and on the queue's MessageRetentionPeriod, which must be longer than the delay.`;
const timeoutAdvice = `This limit (${7 * day} seconds) is set by TRUNKLINE_VISIBILITY_TIMEOUT_LIMIT_SECONDS.`;

const limits = {
  delaySeconds: 30 * day,
  visibilityTimeoutSeconds: 7 * day,
  messageSizeBytes: 2 * mebibyte,
  retentionSeconds: 60 * day,
};

/** The highest values that queue attributes can have under these limits. */
const highest = {
  DelaySeconds: limits.delaySeconds,
  VisibilityTimeout: limits.visibilityTimeoutSeconds,
  MaximumMessageSize: limits.messageSizeBytes,
  MessageRetentionPeriod: limits.retentionSeconds,
};

describeOverBothProtocols(
  'Limits that the operator has raised',
  (sqs) => {
    /** Expects the same refusal over HTTP and in SQL. */
    async function expectRefusals(
      overHttp: Promise<unknown>,
      inSql: Promise<unknown>,
      message: string,
    ): Promise<void> {
      await Promise.all([
        expect(refusal(overHttp)).resolves.toMatchObject({
          code: 'InvalidParameterValue',
          message,
        }),
        expect(inSql).rejects.toMatchObject({ code: 'TQ012', message }),
      ]);
    }

    it('hold for queue attributes', async () => {
      const attributes = Object.fromEntries(
        Object.entries(highest).map(([name, value]) => [name, String(value)]),
      );
      const url = await sqs.createQueue(attributes);
      expect(await sqs.attributes(url)).toMatchObject(attributes);
      for (const [name, value] of Object.entries(highest)) {
        const wrong = { [name]: String(value + 1) };
        const refused = {
          code: 'InvalidAttributeValue',
          message: expect.stringMatching(
            `^Invalid value for the parameter ${name}. This limit \\(${value} .+ TRUNKLINE_`,
          ),
        };
        expect(await refusal(sqs.createQueue(wrong))).toMatchObject(refused);
        // SQL has higher limits for these.
        if (name === 'DelaySeconds' || name === 'MessageRetentionPeriod') {
          continue;
        }
        await expect(
          callSql(sqs.database.pool, 'set_queue_attributes', {
            queue_name: queueName(url),
            attributes: JSON.stringify(wrong),
          }),
        ).rejects.toMatchObject({ code: 'TQ011', message: refused.message });
      }
    });

    it('hold for delays', async () => {
      const { pool } = sqs.database;
      const url = await sqs.createQueue({ MessageRetentionPeriod: String(35 * day) });
      await sqs.send(url, 'x', { DelaySeconds: 30 * day });
      expect(await sqs.hiddenForSeconds(url)).toBeGreaterThan(30 * day - 10);
      await send(pool, queueName(url), 'x', { delay_seconds: 30 * day });
      const tooLong = 30 * day + 1;
      await expectRefusals(
        sqs.send(url, 'x', { DelaySeconds: tooLong }),
        send(pool, queueName(url), 'x', { delay_seconds: tooLong }),
        `Value ${tooLong} for parameter DelaySeconds is invalid. Reason: DelaySeconds must be >= 0 and <= ${30 * day}. ${delayAdvice(30 * day)}`,
      );
    });

    it('allow no delay in which a message would expire', async () => {
      const url = await sqs.createQueue({ MessageRetentionPeriod: String(2 * day) });
      await sqs.send(url, 'x', { DelaySeconds: 2 * day - 1 });
      await expectRefusals(
        sqs.send(url, 'x', { DelaySeconds: 2 * day }),
        send(sqs.database.pool, queueName(url), 'x', { delay_seconds: 2 * day }),
        `Value ${2 * day} for parameter DelaySeconds is invalid. Reason: DelaySeconds must be >= 0 and <= ${2 * day - 1}. ${delayAdvice(2 * day - 1)}`,
      );

      const set = (Attributes: Record<string, string>) =>
        sqs.client.setQueueAttributes({ QueueUrl: url, Attributes });
      const refused = {
        code: 'InvalidAttributeValue',
        message: `Invalid value for the parameter DelaySeconds. Reason: Must be between 0 and ${2 * day - 1}, because a delay must be shorter than the queue's MessageRetentionPeriod.`,
      };
      expect(await refusal(set({ DelaySeconds: String(2 * day) }))).toMatchObject(refused);
      await set({ DelaySeconds: String(3 * day), MessageRetentionPeriod: String(4 * day) });
      expect(await refusal(set({ MessageRetentionPeriod: String(2 * day) }))).toMatchObject(
        refused,
      );
    });

    it('hold for visibility timeouts', async () => {
      const { pool } = sqs.database;
      const url = await sqs.createQueue();
      const name = queueName(url);
      await sqs.send(url, 'x');
      await sqs.send(url, 'x');
      const tooLong = 7 * day + 1;
      await expectRefusals(
        sqs.receive(url, { VisibilityTimeout: tooLong }),
        receiveOne(pool, name, { visibility_timeout: tooLong }),
        `Value ${tooLong} for parameter VisibilityTimeout is invalid. Reason: Must be >= 0 and <= ${7 * day}, if provided. ${timeoutAdvice}`,
      );

      const overHttp = await sqs.receiveOne(url, { VisibilityTimeout: 7 * day });
      const inSql = await receiveOne(pool, name, { visibility_timeout: 7 * day });
      const changeInSql = (visibility_timeout: number) =>
        callSql(pool, 'change_message_visibility', {
          queue_name: name,
          receipt_handle: inSql.receipt_handle,
          visibility_timeout,
        });
      await expectRefusals(
        sqs.change(url, overHttp, tooLong),
        changeInSql(tooLong),
        `Value ${tooLong} for parameter VisibilityTimeout is invalid. Reason: Must be between 0 and ${7 * day}. ${timeoutAdvice}`,
      );
      await sqs.age(url, '1 day');
      await sqs.change(url, overHttp, 6 * day - 60);
      await changeInSql(6 * day - 60);
      await expectRefusals(
        sqs.change(url, overHttp, 6 * day + 1),
        changeInSql(6 * day + 1),
        `Value ${6 * day + 1} for parameter VisibilityTimeout is invalid. Reason: Total VisibilityTimeout for the message is beyond the limit [${7 * day} seconds]. ${timeoutAdvice}`,
      );
    });

    it('hold for messages, and for batches in all', async () => {
      const { pool } = sqs.database;
      const url = await sqs.createQueue({ MaximumMessageSize: String(2 * mebibyte) });
      const body = 'x'.repeat(2 * mebibyte);
      await sqs.send(url, body);
      expect((await sqs.receiveOne(url)).Body).toBe(body);
      await expectRefusals(
        sqs.send(url, `${body}x`),
        send(pool, queueName(url), `${body}x`),
        `One or more parameters are invalid. Reason: Message must be shorter than ${2 * mebibyte} bytes. This limit (${2 * mebibyte} bytes) is the queue's MaximumMessageSize, which can be raised up to TRUNKLINE_MESSAGE_SIZE_LIMIT_BYTES.`,
      );

      const sendBatch = (...bodies: string[]) =>
        sqs.client.sendMessageBatch({
          QueueUrl: url,
          Entries: bodies.map((MessageBody, index) => ({ Id: String(index), MessageBody })),
        });
      expect((await sendBatch('x', body.slice(1))).Successful).toHaveLength(2);
      expect(await refusal(sendBatch('x', body))).toMatchObject({
        code: 'AWS.SimpleQueueService.BatchRequestTooLong',
        message: `Batch requests cannot be longer than ${2 * mebibyte} bytes. You have sent ${2 * mebibyte + 1} bytes.`,
      });
    });
  },
  { limits },
);

describe('With several servers', () => {
  const database = useDatabase();
  const server = useServer(database);

  it('the limits of the one that started last hold on all', async () => {
    const other = await openServer(database.url, { limits });
    await other.close();
    const QueueUrl = await createQueue(server.url, 'queue');
    const message = { QueueUrl, MessageBody: 'x', DelaySeconds: day };
    expect(await call(server.url, 'SendMessage', message)).toMatchObject({ status: 200 });
  });
});
