import { fstatSync } from 'node:fs';
import { addAbortSignal, type Readable } from 'node:stream';
import type { Argv } from 'yargs';
import { InputError, standardInput } from '../../config/input/input-error.ts';
import { readJsonDocuments } from '../../config/input/json.ts';
import { readLines } from '../../config/input/text.ts';
import { priorityCaseWarning } from '../../core/messages/priority.ts';
import { queueName, wholeNumber } from '../arguments/options.ts';
import { withDatabases } from '../command-database.ts';
import { CommandError, explain } from '../command-error.ts';
import { host } from '../terminal/host.ts';
import { clearProgress, remark, report, showProgress } from '../terminal/output.ts';
import { untilStopped } from '../terminal/stopping.ts';
import {
  findInvalid,
  type ImportedMessage,
  isAboutMessage,
  sendBatch,
  Tally,
} from './import-batch.ts';
import { locationIn, messagesIn } from './import-formats.ts';

/** The command that sends what `export` has written. */
export function importCommand(parser: Argv<{ json: boolean }>) {
  return parser.command(
    'import <queue>',
    'Send messages from standard input: the output of export or of aws sqs receive-message',
    (options) =>
      options
        .positional('queue', queueName)
        .option('skip', wholeNumber('Lines to leave out, because they were sent before'))
        .example('$0 import orders < orders.ndjson', ''),
    ({ queue, skip = 0, json }) =>
      withDatabases({ queue }, async ({ pool }) => {
        const size = sizeOfInput();
        const tally = new Tally();
        let linesSent = skip;
        let hasWarned = false;
        const send = async ({ lastLine, entries }: Batch) => {
          hasWarned = hasWarned || warnOfPriorityCase(entries);
          try {
            tally.add(entries, await sendBatch(pool, queue, entries));
          } catch (error) {
            const invalid = isAboutMessage(error)
              ? await findInvalid(pool, queue, entries)
              : undefined;
            const location = invalid?.location ?? `Lines ${linesSent + 1} to ${lastLine}`;
            throw new CommandError(
              `${location} could not be sent: ${explain(invalid?.error ?? error)}\n${howToGoOn(linesSent, tally)}`,
            );
          }
          linesSent = lastLine;
          showProgress(`${linesSent} lines are sent`, size && (host().stdin.bytesRead ?? 0) / size);
        };
        await untilStopped(async (signal) => {
          // When it stops, the input ends, and the last batch is not sent.
          const input = addAbortSignal(signal, host().stdin);
          try {
            for await (const batch of readBatches(input, skip, queue.endsWith('.fifo'))) {
              signal.throwIfAborted();
              await send(batch);
            }
          } catch (error) {
            if (error instanceof InputError) {
              throw new CommandError(`${error.message}\n${howToGoOn(linesSent, tally)}`);
            }
            throw signal.aborted && !(error instanceof CommandError)
              ? new CommandError(`The import was stopped. ${howToGoOn(linesSent, tally)}`)
              : error;
          } finally {
            clearProgress();
          }
        });
        const lines = [`Messages sent: ${tally.counts.sent}.`, ...tally.describeOmissions()];
        report(json, tally.counts, lines.join('\n'));
      }),
  );
}

/** Warns of the first such message only, since one producer has usually written them all. Returns whether it did. */
function warnOfPriorityCase(entries: readonly ImportedMessage[]): boolean {
  for (const { location, message } of entries) {
    const warning = priorityCaseWarning(message.messageAttributes);
    if (warning !== undefined) {
      clearProgress();
      remark(`${location}: ${warning}`);
      return true;
    }
  }
  return false;
}

/** Returns undefined for what another program writes. */
function sizeOfInput(): number | undefined {
  const { fd } = host().stdin;
  const input = fd === undefined ? undefined : fstatSync(fd);
  return input?.isFile() ? input.size : undefined;
}

const sentAtOnce = { messages: 500, characters: 4 * 1024 * 1024 };

interface Batch {
  /** Counted from 1. */
  lastLine: number;
  entries: ImportedMessage[];
}

/** A batch never ends inside a document, so --skip can resume after it. */
async function* readBatches(input: Readable, skip: number, isFifo: boolean): AsyncGenerator<Batch> {
  let entries: ImportedMessage[] = [];
  let characters = 0;
  let lastLine = skip;
  for await (const document of readJsonDocuments(
    readLines(input, standardInput, skip),
    standardInput,
  )) {
    entries = entries.concat(
      messagesIn(document, isFifo).map((message, index) => ({
        message,
        location: locationIn(document, index),
      })),
    );
    characters += document.length;
    lastLine = document.lastLine;
    if (entries.length >= sentAtOnce.messages || characters >= sentAtOnce.characters) {
      yield { lastLine, entries };
      entries = [];
      characters = 0;
    }
  }
  if (entries.length > 0) {
    yield { lastLine, entries };
  }
}

/** Tells what is sent after a failure. A batch is sent as a whole or not at all. */
function howToGoOn(linesSent: number, tally: Tally): string {
  const advice =
    linesSent === 0
      ? 'Nothing was sent.'
      : `The lines before ${linesSent + 1} were sent. To continue, add --skip ${linesSent}.`;
  return [advice, ...tally.describeOmissions()].join('\n');
}
