import type { Pool } from 'pg';
import type { Argv } from 'yargs';
import { duration } from '../../admin/duration.ts';
import { innerMessage } from '../../admin/envelope.ts';
import { toConnection } from '../../client/database/database.ts';
import { searchInSteps } from '../../client/requests/search-steps.ts';
import {
  type DescribedMessage,
  isSearch,
  type MessageFilter,
  searchesArchive,
} from '../../core/messages/message-search.ts';
import { filterOf, filterOptions } from '../arguments/message-filter.ts';
import { queueName, wholeNumber } from '../arguments/options.ts';
import { withDatabases } from '../command-database.ts';
import { warnOfOtherArchives } from '../repair/archive-notice.ts';
import { host } from '../terminal/host.ts';
import {
  clearProgress,
  remark,
  report,
  reportJsonArray,
  showProgress,
  table,
} from '../terminal/output.ts';
import { untilStopped } from '../terminal/stopping.ts';

interface Peek {
  queueName: string;
  filter: MessageFilter;
  count: number;
  newestFirst: boolean;
}

interface ReasonCount {
  /** The queue that dead-lettered the messages. */
  source: string | null;
  reason: string | null;
  count: number;
}

const cellLength = 80;
const maxMatchesPerStep = 1_000;
const maxListedBytes = 16 * 1024 * 1024;

export function peekCommand(parser: Argv<{ json: boolean }>) {
  return parser.command(
    'peek <queue>',
    'Show or search messages without receiving them',
    (options) =>
      options
        .positional('queue', queueName)
        .options({
          count: wholeNumber('How many, up to 1000; 10 by default'),
          newest: { type: 'boolean', default: false, describe: 'The newest first' },
          'by-reason': { type: 'boolean', describe: 'Count all failed messages by their reason' },
          ...filterOptions,
        })
        .conflicts('by-reason', 'count')
        .example('$0 peek orders --search 100123', '')
        .example('$0 peek failed-orders --by-reason', ''),
    async (options) => {
      const { queue, count = 10, newest, byReason, json } = options;
      const peek = { queueName: queue, filter: filterOf(options), count, newestFirst: newest };
      await withDatabases({ queue, onlyReads: true }, async ({ pool, databases, findQueue }) => {
        if (byReason) {
          const reasons = await untilStopped((signal) => countByReason(pool, peek, signal));
          report(
            json,
            reasons,
            reasons.length > 0 ? toReasonTable(reasons) : 'No failed messages found.',
          );
          return;
        }
        const print = json ? reportJsonArray : reportTable;
        const found = await (isSearch(peek.filter)
          ? untilStopped((signal) => print(search(pool, peek, signal)))
          : print(list(pool, peek)));
        if (found === count && options.count === undefined && !isSearch(peek.filter)) {
          remark(`These are the first ${count} messages. Pass --count to see more.`);
        }
        if (searchesArchive(peek.filter)) {
          await warnOfOtherArchives(await findQueue(queue), databases);
        } else if (found === 0 && isSearch(peek.filter) && !json) {
          remark(
            options.reason === undefined
              ? 'If the queue has a dead-letter queue or an archive (--state archived), search those too.'
              : '--reason must match a whole reason or error. To match part of an error, use --error.',
          );
        }
      });
    },
  );
}

/** Yields the messages that one statement has room for, and then reads the others one by one. */
async function* list(pool: Pool, peek: Peek): AsyncGenerator<DescribedMessage> {
  const { rows } = await pool.query<{ message: DescribedMessage | { id: string } }>(
    `select trunkline._peek_messages($1, $2, $3, $4) as message
    from set_config('trunkline.max_bytes', $5, true)`,
    [peek.queueName, peek.count, peek.filter.state, peek.newestFirst, maxListedBytes],
  );
  let found = 0;
  for (const { message } of rows) {
    if ('body' in message) {
      found += 1;
      yield message;
      continue;
    }
    const filter = { ...peek.filter, id: message.id };
    for await (const step of searchInSteps(toConnection(pool), { ...peek, filter }, 1)) {
      found += step.messages.length;
      yield* step.messages;
    }
  }
  if (found < rows.length) {
    remark(
      `Skipped ${rows.length - found} of the messages, which changed while they were being read.`,
    );
  }
}

/** Yields the matches of each step, until the end of the queue or Ctrl-C. */
async function* findMatches(
  pool: Pool,
  peek: Peek,
  signal: AbortSignal,
): AsyncGenerator<DescribedMessage[]> {
  let examined = 0;
  let found = 0;
  try {
    for await (const step of searchInSteps(toConnection(pool), peek, peek.count)) {
      examined += step.examined;
      found += step.messages.length;
      yield step.messages;
      if (signal.aborted) {
        break;
      }
      showProgress(`Searched ${examined} messages, found ${found}. Press Ctrl-C to stop.`);
    }
  } finally {
    clearProgress();
  }
  if (signal.aborted) {
    remark(`The search was canceled after ${examined} messages.`);
    host().exitCode = 1;
  }
}

async function* search(
  pool: Pool,
  peek: Peek,
  signal: AbortSignal,
): AsyncGenerator<DescribedMessage> {
  let found = 0;
  for await (const messages of findMatches(pool, peek, signal)) {
    yield* messages.slice(0, peek.count - found);
    found += messages.length;
    if (found >= peek.count) {
      break;
    }
  }
  if (found >= peek.count) {
    remark(`Stopped at --count ${peek.count}. There may be more matches.`);
  }
}

/** Counts the dead letters and the messages with an error, the most common reason first. */
async function countByReason(pool: Pool, peek: Peek, signal: AbortSignal): Promise<ReasonCount[]> {
  const counts = new Map<string, ReasonCount>();
  for await (const messages of findMatches(pool, { ...peek, count: maxMatchesPerStep }, signal)) {
    for (const { deadLetterQueueSourceArn, reason } of messages) {
      const source = deadLetterQueueSourceArn?.split(':').at(-1) ?? null;
      if (source !== null || reason !== null) {
        const key = JSON.stringify([source, reason]);
        counts.set(key, { source, reason, count: (counts.get(key)?.count ?? 0) + 1 });
      }
    }
  }
  return [...counts.values()].sort((a, b) => b.count - a.count);
}

/** Reasons are not shortened, so that they can be passed to --reason. */
function toReasonTable(reasons: readonly ReasonCount[]): string {
  return table(
    ['messages', 'source', 'reason'],
    reasons.map(({ count, source, reason }) => [String(count), source ?? '-', reason ?? '(none)']),
  );
}

/** Prints a table of messages, and returns their number. It keeps only the start of each body. */
async function reportTable(messages: AsyncIterable<DescribedMessage>): Promise<number> {
  const rows = await Array.fromAsync(messages, (message): DescribedMessage => {
    // A slice of a string keeps the whole string in memory, but a clone does not.
    const body = structuredClone(inOneLine(innerMessage(message.body)));
    return { ...message, body, messageAttributes: null, errors: [] };
  });
  report(false, rows, rows.length > 0 ? toTable(rows) : 'No messages found.');
  return rows.length;
}

function toTable(messages: readonly DescribedMessage[]): string {
  const isArchive = messages.some(({ archivedAt }) => archivedAt !== null);
  const hasErrors = messages.some(({ lastError }) => lastError !== null);
  return table(
    [
      'message id',
      'state',
      isArchive ? 'archived at' : 'age',
      'receives',
      'group',
      ...(hasErrors ? ['last error'] : []),
      'body',
    ],
    messages.map((message) => [
      message.messageId,
      message.retryAt ? 'retrying' : message.state.replace('_', ' '),
      message.archivedAt ?? duration(message.ageSeconds),
      String(message.receiveCount),
      message.messageGroupId ?? '-',
      ...(hasErrors ? [inOneLine(message.lastError ?? '-')] : []),
      message.body,
    ]),
  );
}

/** Also removes characters that would control the terminal. */
function inOneLine(text: string): string {
  const line = text.replace(/[\p{C}\p{Z}]+/gu, ' ');
  return line.length > cellLength ? `${line.slice(0, cellLength - 1)}…` : line;
}
