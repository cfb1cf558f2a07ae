import { Client, Pool } from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { maxActiveStatements as limit } from '../../../../src/client/database/connection-reuse.ts';
import { DatabaseSource, Trunkline } from '../../../../src/client/index.ts';
import { useDatabase } from '../../../support/database.ts';

const database = useDatabase();
const { signal } = new AbortController();

/** A source on a pool with eight idle connections. Timers stand still, so no statement hangs by chance. */
async function openSource(queueName: string) {
  const pool = new Pool({ connectionString: database.url });
  const trunkline = new Trunkline(pool);
  await trunkline.createQueue({ queueName });
  await Promise.all(Array.from({ length: 8 }, () => pool.query('select')));
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setImmediate', 'clearImmediate'] });
  onTestFinished(async () => {
    vi.useRealTimers();
    await pool.end();
  });
  const source = new DatabaseSource(trunkline, queueName);
  /** Returns the most connections that eight simultaneous statements have used at once. */
  async function countConnections(): Promise<number> {
    const counts: number[] = [];
    pool.on('acquire', () => counts.push(pool.totalCount - pool.idleCount));
    await Promise.all(Array.from({ length: 8 }, () => source.ping({ signal })));
    return Math.max(...counts);
  }
  return { trunkline, source, countConnections };
}

it('limits the statements of a consumer, except after one of them has hung', async () => {
  const { source, countConnections } = await openSource('hanging');
  expect(await countConnections()).toBe(limit);
  const hanging = source.ping({ signal });
  vi.advanceTimersByTime(1_000);
  await hanging;
  expect([await countConnections(), await countConnections()]).toEqual([8, limit]);
});

it.each([
  { queueName: 'skipping', options: { signal, onLocked() {} } },
  { queueName: 'waiting', options: { signal } },
])('sends a heartbeat ahead of other statements ($queueName)', async ({ queueName, options }) => {
  const { trunkline, source } = await openSource(queueName);
  await trunkline.sendMessage({ queueName, messageBody: 'running' });
  const messages = await trunkline.receiveMessages({ queueName });
  const query = vi.spyOn(Client.prototype, 'query');
  onTestFinished(() => query.mockRestore());
  await Promise.all([
    ...Array.from({ length: 20 }, () => source.ping({ signal })),
    source.changeVisibility(
      messages.map((message) => ({ message, visibilityTimeout: 60 })),
      options,
    ),
  ]);
  const texts = query.mock.calls.map(([statement]) => Object(statement).text);
  expect(texts.findIndex((text) => text !== texts[0])).toBe(limit);
});
