import { setTimeout as sleep } from 'node:timers/promises';
import { ReceiveMessageCommand, SQSClient } from '@aws-sdk/client-sqs';
import { Client, Pool } from 'pg';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { PausableQueue } from '../../sql/lanes/pausable-queue.ts';
import { useDatabase } from '../../support/database.ts';
import { useServer } from '../../support/server.ts';

const database = useDatabase();
const server = useServer(database);

afterEach(() => void vi.restoreAllMocks());

const polls = {
  async server(queueName: string): Promise<unknown[]> {
    const client = new SQSClient({
      endpoint: server.url,
      region: 'us-east-1',
      credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    });
    onTestFinished(() => client.destroy());
    const QueueUrl = `${server.url}/000000000000/${queueName}`;
    const { Messages = [] } = await client.send(
      new ReceiveMessageCommand({ QueueUrl, WaitTimeSeconds: 20 }),
    );
    return Messages.map(({ Body }) => Body);
  },
  async library(queueName: string): Promise<unknown[]> {
    const pool = new Pool({ connectionString: database.url });
    onTestFinished(() => pool.end());
    const messages = await new Trunkline(pool).receiveMessages({ queueName, waitTimeSeconds: 20 });
    return messages.map(({ body }) => body);
  },
};

describe.each(['server', 'library'] as const)('A long poll of the %s', (door) => {
  it.each([
    ['standard', 'its end'],
    ['standard', 'a resume'],
    ['fifo', 'its end'],
    ['fifo', 'a resume'],
  ] as const)('sleeps during a pause in a %s queue, and wakes at %s', async (type, ending) => {
    const queue = await PausableQueue.of(database.pool, type);
    await queue.send('held', { group: 'a' });
    const endsAt = await queue.pause('a', ending === 'its end' ? 3 : null);
    const query = vi.spyOn(Client.prototype, 'query');
    const received = polls[door](queue.name);
    if (endsAt === null) {
      await sleep(2_000);
      await queue.resume('a');
    }
    const endedAtMs = endsAt?.getTime() ?? Date.now();
    expect(await received).toEqual(['held']);
    const { rows } = await database.pool.query(
      'select received_at from trunkline.messages where queue_id = $1',
      [await queue.id()],
    );
    expect(rows[0].received_at - endedAtMs).toBeLessThan(1_000);
    expect(rows[0].received_at - endedAtMs).toBeGreaterThan(endsAt === null ? -1_000 : -1);
    const receives = query.mock.calls.filter(([statement]) =>
      /receive_(fifo_)?message/.test(JSON.stringify(statement)),
    );
    expect(receives.length).toBeGreaterThan(1);
    expect(receives.length).toBeLessThan(12);
  });
});
