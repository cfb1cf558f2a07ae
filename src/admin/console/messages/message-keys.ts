import type { Access, Resource } from '../../../access/access.ts';
import { toFilterJson } from '../../../core/messages/message-search.ts';
import type { Databases } from '../../../engine/routing/databases.ts';
import type { searchMessageIds } from '../../../postgres/stores/search-messages.ts';
import { keepAllowed } from '../access/visibility.ts';
import { isAllowed } from '../console-app.ts';
import type { KeyedMessages } from '../shapes.ts';

const maxKeyedMessages = 100;

interface Step {
  ids: string[];
  examined: number;
  cursor: string | null;
}

/** Returns a search like `searchMessageIds`, which finds only the messages with this key. */
export function searchingForKey(key: string): typeof searchMessageIds {
  return async function* (statements, queueId, filter, options = {}) {
    const { newestFirst = false, limit, signal } = options;
    let cursor: string | null | undefined = options.cursor;
    while (cursor !== null && !signal?.aborted) {
      const steps: Step[] = await statements.run<Step>(
        `select ids, examined, next_cursor as cursor
        from trunkline._search_key(trunkline._require_queue($1), $2, $3, $4, $5, $6)`,
        [queueId, key, toFilterJson(filter), newestFirst, limit, cursor],
      );
      yield* steps;
      cursor = steps[0]?.cursor ?? null;
    }
  };
}

interface Row {
  queueName: string;
  id: string;
  policy: string | null;
  tags: Resource['tags'];
}

/** Finds the unfinished messages with a key in all queues that the caller may receive from, without any scan. */
export async function findKeyedMessages(
  databases: Databases,
  access: Access,
  key: string,
): Promise<KeyedMessages> {
  const { accountId } = access;
  const lists = await databases.queryAll(({ statements }) =>
    statements.run<Row>(
      `select queue.name as "queueName", listed.id::text, queue.policy, queue.tags
      from trunkline.queues as queue
      cross join lateral (
        select known
        from trunkline.message_keys as known
        where known.queue_id = queue.id and known.message_key = $2 and known.id > 0
        order by known.id desc
        limit 1
      ) as latest
      cross join lateral (
        select id from trunkline._keyed_messages(latest.known)
        union
        select id from trunkline._unfinished_messages(latest.known)
      ) as listed
      where queue.account_id = $1 and queue.forwards_to is null
      order by listed.id desc`,
      [accountId, key],
    ),
  );
  const allowed = await keepAllowed(lists.flat(), ({ queueName: name, policy, tags }) =>
    isAllowed(access, 'ReceiveMessage', { accountId, name, policy: policy ?? undefined, tags }),
  );
  return {
    messages: allowed.slice(0, maxKeyedMessages).map(({ queueName, id }) => ({ queueName, id })),
    hasMore: allowed.length > maxKeyedMessages,
  };
}
