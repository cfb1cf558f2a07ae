import type { DescribedMessage, MessageFilter } from '../../../core/messages/message-search.ts';
import { isSearch } from '../../../core/messages/message-search.ts';
import type { StatementRunner } from '../../../postgres/statements/statement.ts';
import type { Queue } from '../../../postgres/stores/queue-store.ts';
import { searchMessageIds } from '../../../postgres/stores/search-messages.ts';
import { SqsError } from '../../../sqs/errors.ts';
import type { Message, Messages } from '../shapes.ts';
import { searchingForKey } from './message-keys.ts';

interface MessageQuery extends MessageFilter {
  key?: string;
  newest: boolean;
  byAge: boolean;
  /** Narrows the state `in_flight` to the messages that a consumer holds. */
  running: boolean;
  limit: number;
  /** `start` or the cursor of the previous step. Without it, a search runs all of its steps. */
  cursor?: string;
}

/** Bodies may have several MiB each. */
const maxBytes = 16 * 1024 * 1024;

/** Returns stored messages without receiving them, up to about 16 MiB. */
export async function readMessages(
  statements: StatementRunner,
  queue: Queue,
  { key, newest, byAge, running, limit, cursor, ...filter }: MessageQuery,
  signal: AbortSignal,
): Promise<Messages> {
  const isRunning = running && filter.state === 'in_flight';
  /** @param ids is an SQL expression, of whose result no more than `most` are described */
  const describe = async (ids: string, values: unknown[], bytes: number, most: number | null) => {
    const [row] = await statements.run<{ messages: DescribedMessage[]; found: number }>(
      `select
        trunkline._describe_messages(queue, ids[:coalesce($4, cardinality(ids))], $2, statement_timestamp(), $3) as messages,
        cardinality(ids) as found
      from trunkline._require_queue($1) as queue
      cross join lateral (select ${ids} as ids offset 0) as listed`,
      [queue.id, bytes, isRunning ? 'running' : filter.state, most, ...values],
    );
    const { messages: described = [], found = 0 } = row ?? {};
    const messages: Message[] = described
      .filter(({ retryAt }) => !isRunning || retryAt === null)
      .map((message) => ({ ...message, messageAttributes: message.messageAttributes ?? {} }));
    return { messages, hasMore: found > described.length };
  };

  // A search of all queues would otherwise leave an error in PostgreSQL's log for each that has no archive.
  if (filter.state === 'archived' && cursor === 'start' && !(await hasArchive(statements, queue))) {
    throw new SqsError('InvalidParameterValue', `The queue ${queue.name} has no archive.`);
  }
  if (!byAge && key === undefined && !isSearch(filter)) {
    const ids = 'trunkline._peek_ids(queue, $3, $5, $6, statement_timestamp())';
    const { messages, hasMore } = await describe(ids, [newest, limit + 1], maxBytes, limit);
    return { messages, hasMore, wasSearchedWhole: true, examined: messages.length, cursor: null };
  }

  const from = cursor === 'start' ? undefined : cursor;
  const options = { cursor: from, newestFirst: newest, limit, signal };
  const search = key === undefined ? searchMessageIds : searchingForKey(key);
  const found: string[] = [];
  let examined = 0;
  let isUnfinished = false;
  for await (const step of search(statements, queue.id, filter, options)) {
    if (cursor !== undefined) {
      // The step has already bounded the size, and its cursor is past all of its matches.
      const { messages } = await describe('$5::bigint[]', [step.ids], Infinity, null);
      return {
        ...step,
        messages,
        hasMore: step.cursor !== null,
        wasSearchedWhole: step.cursor === null,
      };
    }
    examined += step.examined;
    isUnfinished = step.cursor !== null;
    if (found.push(...step.ids) >= limit) {
      break;
    }
  }
  const { messages, hasMore } = await describe('$5::bigint[]', [found], maxBytes, limit);
  return {
    messages,
    hasMore: hasMore || isUnfinished,
    wasSearchedWhole: true,
    examined,
    cursor: null,
  };
}

export async function hasArchive(statements: StatementRunner, { id }: Queue): Promise<boolean> {
  const lacking = 'select from trunkline.queues where id = $1 and archive_id is null';
  return (await statements.run(lacking, [id])).length === 0;
}
