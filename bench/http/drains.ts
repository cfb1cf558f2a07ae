import type { Run } from '../harness/benchmark.ts';
import { runLoad, type Throughput } from '../harness/load.ts';

interface Drains<Connection> {
  connections: readonly Connection[];
  fill(connection: Connection): Promise<number>;
  drain(connection: Connection): Promise<number>;
}

const maxDrainSeconds = 60;

/**
 * Fills a queue and drains it, again and again; only the drains are timed. The backlog is the same for all, because
 * some servers get slower the more they store. Only one that takes too long to fill has less to drain.
 */
export async function runDrains<Connection>(
  { seconds, isQuick }: Run,
  { connections, fill, drain }: Drains<Connection>,
): Promise<Pick<Throughput, 'messagesPerSecond'>> {
  const backlog = isQuick
    ? { maxMessages: 2_000, seconds: 0.2 }
    : { maxMessages: 10_000, seconds: 1 };
  let messages = 0;
  let drainSeconds = 0;
  while (drainSeconds < seconds) {
    const filled = await runLoad({ connections, ...backlog, step: fill });
    const drained = await runLoad({
      connections,
      seconds: maxDrainSeconds,
      maxMessages: filled.messages,
      step: drain,
    });
    messages += drained.messages;
    drainSeconds += drained.seconds;
  }
  return { messagesPerSecond: messages / drainSeconds };
}
