import type { Run } from '../harness/benchmark.ts';
import { Comparison } from '../harness/comparison.ts';
import { runLoad } from '../harness/load.ts';
import { pinToOneCore } from '../harness/pinning.ts';
import { backendPid, openClient } from '../harness/postgres.ts';
import { preciseSeconds } from '../harness/processor-time.ts';
import { truncateMessages } from '../harness/truncate-messages.ts';
import { createQueue, send } from './send.ts';

const [withTrigger, withoutTrigger] = ['with the trigger', 'without'];

/** What the trigger adds to a send while nobody listens. Undefined: the backend cannot be pinned. */
export async function measureSendCost(run: Run): Promise<Comparison | undefined> {
  const client = await openClient(await run.postgres.createDatabase('bell_cpu'), run.closeAtEnd);
  // The CPU time of a flush would make the trigger's share look smaller.
  await client.query(`${createQueue}; set synchronous_commit = off`);
  const { rows } = await client.query<{ definition: string }>(
    `select pg_get_triggerdef(oid) as definition from pg_trigger
    where tgrelid = 'trunkline.count_deltas'::regclass and tgname = 'ring_bell'`,
  );
  const drop = 'drop trigger ring_bell on trunkline.count_deltas';
  await client.query(drop);
  const pid = await backendPid(client);
  const unpin = await pinToOneCore(client);
  if (unpin === undefined) {
    return undefined;
  }

  async function microsecondsPerSend(): Promise<number> {
    await truncateMessages(client);
    const load = (seconds: number) => runLoad({ connections: [client], seconds, step: send });
    // The statements are planned again after a change to their tables.
    await load(run.seconds / 100);
    const before = preciseSeconds(pid) ?? Number.NaN;
    const { messages } = await load(run.seconds / 20);
    return (((preciseSeconds(pid) ?? Number.NaN) - before) * 1e6) / messages;
  }

  const caption = 'CPU time of the backend without a listener, in microseconds';
  const comparison = new Comparison(caption, withTrigger, [withoutTrigger]);
  run.progress('CPU time of a send');
  try {
    for (let round = 0; round < run.rounds * 10; round += 1) {
      comparison.record('One send', withoutTrigger, await microsecondsPerSend());
      await client.query(rows[0]?.definition ?? '');
      comparison.record('One send', withTrigger, await microsecondsPerSend());
      await client.query(drop);
    }
  } finally {
    unpin();
  }
  return comparison;
}
