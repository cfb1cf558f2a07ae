import { hash } from 'node:crypto';
import type { Access } from '../../../access/access.ts';
import type { LocatedQueue } from '../../../engine/queue-database.ts';
import { keepAllowed } from '../access/visibility.ts';
import { isAllowed } from '../console-app.ts';
import type { ConsoleDatabase } from '../databases/console-database.ts';
import { listLargestGroups } from '../messages/message-groups.ts';
import { readMessages } from '../messages/messages.ts';
import type { QueueStats } from '../statistics/queue-stats.ts';
import { isHashedKey } from './tenant-rules.ts';
import type { TenantBacklog, TenantBacklogs } from './tenant-shapes.ts';

/** No index has the group of a standard message, so counting can read 40,000 messages in each queue. */
const maxQueues = 20;
const maxGroupsPerQueue = 1_000;
const maxTenants = 10;

const hasGroups = ({ isFifo, maxInFlightPerGroup, noisyGroups }: QueueStats): boolean =>
  isFifo || maxInFlightPerGroup !== null || noisyGroups > 0;

/** Lists the message groups with the most visible messages, in the queues whose groups the caller may see. */
export async function listTenantBacklogs(
  database: ConsoleDatabase,
  access: Access,
  signal: AbortSignal,
): Promise<TenantBacklogs> {
  const { accountId } = access;
  const all = await database.listFigures(accountId, '');
  const deadLetterQueues = new Set(all.map(({ deadLetterQueue }) => deadLetterQueue?.name));
  const candidates = await keepAllowed(
    all.filter(({ name, visible }) => visible > 0 && !deadLetterQueues.has(name)),
    (queue) => isAllowed(access, 'ReceiveMessage', queue),
  );
  candidates.sort((a, b) => Number(hasGroups(b)) - Number(hasGroups(a)) || b.visible - a.visible);

  const queues = new Map<string, LocatedQueue>();
  const tenants = new Map<string, TenantBacklog>();
  // One statement at a time leaves the console's other connection free.
  for (const { name } of candidates.slice(0, maxQueues)) {
    const queue = await database.engine.databases.findQueue({ accountId, name });
    if (queue === undefined || signal.aborted) {
      continue;
    }
    queues.set(name, queue);
    for (const group of await listLargestGroups(queue.home.statements, queue, maxGroupsPerQueue)) {
      const { messageGroupId, visible, oldestVisibleSeconds, isEstimate } = group;
      const known = tenants.get(messageGroupId);
      if (visible > 0) {
        tenants.set(messageGroupId, {
          messageGroupId,
          name: messageGroupId,
          visible: visible + (known?.visible ?? 0),
          oldestVisibleSeconds: Math.max(
            oldestVisibleSeconds ?? 0,
            known?.oldestVisibleSeconds ?? 0,
          ),
          isEstimate: isEstimate || (known?.isEstimate ?? false),
          queues: [...(known?.queues ?? []), { name, visible }].sort(
            (a, b) => b.visible - a.visible,
          ),
        });
      }
    }
  }

  const largest = [...tenants.values()].sort((a, b) => b.visible - a.visible).slice(0, maxTenants);
  for (const tenant of largest) {
    const queue = queues.get(tenant.queues[0]?.name ?? '');
    if (queue !== undefined && isHashedKey(tenant.messageGroupId)) {
      tenant.name = (await findKey(queue, tenant.messageGroupId, signal)) ?? tenant.name;
    }
  }
  return {
    tenants: largest,
    hasMore: tenants.size > maxTenants,
    uncountedQueues: Math.max(candidates.length - maxQueues, 0),
  };
}

/** Returns the key from which a group was derived, if the first step of a search finds a message that has it. */
async function findKey(
  queue: LocatedQueue,
  group: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const query = { group, newest: true, byAge: true, running: false, limit: 1, cursor: 'start' };
  const { messages } = await readMessages(queue.home.statements, queue, query, signal);
  const key = messages[0]?.messageKey;
  return key && hash('sha256', key) === group ? key : undefined;
}
