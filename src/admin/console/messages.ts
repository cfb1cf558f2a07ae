import type { DescribedMessage, MessageFilter } from '../../core/messages/message-search.ts';
import { isSearch } from '../../core/messages/message-search.ts';
import type { StatementRunner } from '../../postgres/statements/statement.ts';
import type { Queue } from '../../postgres/stores/queue-store.ts';
import { searchMessageIds } from '../../postgres/stores/search-messages.ts';
import { SqsError } from '../../sqs/errors.ts';
import { searchingForKey } from './message-keys.ts';
import type { Message, Messages } from './shapes.ts';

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
  const describe = async (ids: string, values: unknown[], bytes: number): Promise<Message[]> => {
    const rows = await statements.run<{ messages: DescribedMessage[] }>(
      `select trunkline._describe_messages(queue, ${ids}, $2, statement_timestamp(), $3) as messages
      from trunkline._require_queue($1) as queue`,
      [queue.id, bytes, isRunning ? 'running' : filter.state, ...values],
    );
    return rows
      .flatMap(({ messages }) => messages)
      .filter(({ retryAt }) => !isRunning || retryAt === null)
      .map((message) => ({ ...message, messageAttributes: message.messageAttributes ?? {} }));
  };

  // A search of all queues would otherwise leave an error in PostgreSQL's log for each that has no archive.
  if (filter.state === 'archived' && cursor === 'start' && !(await hasArchive(statements, queue))) {
    throw new SqsError('InvalidParameterValue', `The queue ${queue.name} has no archive.`);
  }
  if (!byAge && key === undefined && !isSearch(filter)) {
    const ids = 'trunkline._peek_ids(queue, $3, $4, $5, statement_timestamp())';
    const messages = await describe(ids, [newest, limit], maxBytes);
    return { messages, wasSearchedWhole: true, examined: messages.length, cursor: null };
  }

  const from = cursor === 'start' ? undefined : cursor;
  const options = { cursor: from, newestFirst: newest, limit, signal };
  const search = key === undefined ? searchMessageIds : searchingForKey(key);
  const found: string[] = [];
  let examined = 0;
  for await (const step of search(statements, queue.id, filter, options)) {
    if (cursor !== undefined) {
      // The step has already bounded the size, and its cursor is past all of its matches.
      const messages = await describe('$4', [step.ids], Infinity);
      return { ...step, messages, wasSearchedWhole: step.cursor === null };
    }
    examined += step.examined;
    if (found.push(...step.ids) >= limit) {
      break;
    }
  }
  const messages = await describe('$4', [found.slice(0, limit)], maxBytes);
  return { messages, wasSearchedWhole: true, examined, cursor: null };
}

export async function hasArchive(statements: StatementRunner, { id }: Queue): Promise<boolean> {
  const lacking = 'select from trunkline.queues where id = $1 and archive_id is null';
  return (await statements.run(lacking, [id])).length === 0;
}
