import { pathToFileURL } from 'node:url';
import { messageBody, nextValues } from '../harness/messages.ts';
import type { Adapter, AdapterModule } from './adapter.ts';

/** A process for one library. It does what the benchmark asks and answers how long it took. */

export interface Task {
  what: keyof Adapter;
  count: number;
  /** For `send`, the number of concurrent senders. */
  setup: unknown;
}

export type Answer = { seconds: number } | { error: string };

const [modulePath = '', connectionString = ''] = process.argv.slice(2);
const { open }: AdapterModule = await import(pathToFileURL(modulePath).href);
const event: object = JSON.parse(messageBody);
const adapter = await open(connectionString, () => ({ event, headers: nextValues() }));

/** Each sender awaits one send before it starts the next. */
async function sendOneByOne(count: number, senders: number): Promise<void> {
  const { send } = adapter;
  if (send === undefined) {
    throw new Error(`${modulePath} has no single send.`);
  }
  let started = 0;
  await Promise.all(
    Array.from({ length: senders }, async () => {
      while (started < count) {
        started += 1;
        await send();
      }
    }),
  );
}

async function perform({ what, count, setup }: Task, queue: Adapter): Promise<Answer> {
  const startedAtMs = performance.now();
  try {
    const ownSeconds = await (what === 'send'
      ? sendOneByOne(count, Number(setup))
      : queue[what](count, setup));
    const seconds = (performance.now() - startedAtMs) / 1000;
    return { seconds: typeof ownSeconds === 'number' ? ownSeconds : seconds };
  } catch (error) {
    return { error: error instanceof Error ? (error.stack ?? error.message) : String(error) };
  }
}

process.on('message', (task: Task) => {
  void perform(task, adapter).then((answer) => process.send?.(answer));
});
process.send?.({ seconds: 0 } satisfies Answer);
