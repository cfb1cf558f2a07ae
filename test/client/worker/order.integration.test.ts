import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Prefetch } from '../../../src/client/consumer/receiving/prefetch.ts';
import { maxWaitMs } from '../../../src/client/consumer/running/waiting.ts';
import { DatabaseSource, type Message } from '../../../src/client/index.ts';
import { gate, startConsumer } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { jobHarness } from '../jobs/job-harness.ts';

const database = useDatabase();
const { trunkline, deploy, work } = jobHarness(database);
const numbers = (length: number) => Array.from({ length }, (_, index) => index);

/** Leaves gaps of different sizes in the table, so that rows are no longer stored in the order of their inserts. */
async function fragment(): Promise<void> {
  const job = await deploy();
  const ids = await job.sendBatch(numbers(400).map((index) => 'a'.repeat((index * 37) % 900)));
  await trunkline.cancelMessages({
    queueName: job.name,
    messageIds: ids.filter((_, index) => index % 3),
  });
  await database.pool.query('vacuum trunkline.messages');
}

it.for([
  { sends: 'in one batch', job: { concurrency: 1 }, worker: {} },
  { sends: 'one by one', job: {}, worker: { concurrency: 1 } },
])('starts jobs in order at a concurrency of 1, if they are sent $sends', async (given) => {
  const started: number[] = [];
  const job = await deploy({
    ...given.job,
    async handler({ value }) {
      const [index] = value as [number];
      started.push(index);
      // The jobs behind each of these are given back, and some of them twice.
      await ([100, 130, 145].includes(index) && sleep(maxWaitMs + 100));
    },
  });
  await fragment();
  const values = numbers(300).map((index) => [index, 'a'.repeat((index * 53) % 1_200)]);
  for (const batch of given.sends === 'in one batch' ? [values] : values.map((value) => [value])) {
    await job.sendBatch(batch);
  }
  work([job], given.worker);
  await expect.poll(() => started.length).toBe(300);
  expect(started).toEqual(numbers(300));
});

it('keeps the order of jobs that are given back twice', async () => {
  const job = await deploy();
  await fragment();
  await job.sendBatch(numbers(60));
  const source = new DatabaseSource(trunkline, job.name);
  const take = (maxNumberOfMessages: number) =>
    trunkline.receiveMessages({ queueName: job.name, maxNumberOfMessages });
  for (const count of [40, 5]) {
    await source.release((await take(count)).toReversed(), 0, {
      keepsPlace: true,
      signal: new AbortController().signal,
    });
  }
  const received: Message[] = [];
  while (received.length < 60) {
    received.push(...(await take(1)));
  }
  expect(received.map(({ body }) => Number(body))).toEqual(numbers(60));
});

it('lets no receive overtake the jobs that were given back while it ran', async () => {
  const target = vi.spyOn(Prefetch.prototype, 'target').mockReturnValue(8);
  onTestFinished(() => target.mockRestore());
  const job = await deploy();
  await job.sendBatch(numbers(60));
  const source = new DatabaseSource(trunkline, job.name);
  const receive = source.receive.bind(source);
  const [givenBack, arrived] = [gate(), gate()];
  let slowAt: number | undefined;
  const started: number[] = [];
  source.receive = async (...given) => {
    const messages = await receive(...given);
    const first = Math.min(...messages.map(({ body }) => Number(body)));
    if (given[0].exchange?.freeSlots === 0 && first >= started.length + 2 && slowAt === undefined) {
      slowAt = started.length;
      await givenBack.opened;
      arrived.open();
    }
    return messages;
  };
  const { consumer } = startConsumer({
    source,
    concurrency: 1,
    async handler({ body }) {
      started.push(Number(body));
      await (Number(body) === slowAt ? arrived.opened : sleep(20));
    },
  });
  consumer.on('released', () => slowAt !== undefined && givenBack.open());
  await expect.poll(() => started.length).toBe(60);
  expect(slowAt).toBeDefined();
  expect(started).toEqual(numbers(60));
});
