import { describeError } from '../../../core/errors/describe-error.ts';
import { guardStandardError } from '../../../core/standard-error.ts';
import type { Message } from '../../requests/message.ts';

const linesPerMinute = 10;
export const minuteMs = 60_000;
const maxReasonLength = 300;
/** A shorter body, such as a number, would match unrelated parts of an error. */
const minRedactedLength = 8;

/** Writes a few lines a minute, and then one that counts the rest. */
export class LimitedLog {
  readonly #what: () => string;
  readonly #write: (line: string) => void;
  #count = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(what: () => string, write: (line: string) => void) {
    this.#what = what;
    this.#write = write;
  }

  /** Returns whether the line was within the limit. */
  write(toLine: () => string): boolean {
    this.#timer ??= setTimeout(() => this.flush(), minuteMs).unref();
    this.#count += 1;
    if (this.#count <= linesPerMinute) {
      this.#write(toLine());
    }
    return this.#count <= linesPerMinute;
  }

  flush(): void {
    if (this.#count > linesPerMinute) {
      this.#write(`${this.#count - linesPerMinute} more ${this.#what()} were not printed.`);
    }
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#count = 0;
  }
}

export function print(line: string): void {
  guardStandardError();
  // biome-ignore lint/suspicious/noConsole: loggers and test runners capture the console.
  console.error('Trunkline: %s', line);
}

/** Returns one line without the message's body, which `JSON.parse` quotes. */
export function reasonOf(error: unknown, message?: Message): string {
  // A subclass of a source may return a parsed body.
  const body = typeof message?.body === 'string' ? message.body : '';
  let text = describeError(error).replace(
    /(\.\.\.)?".*"(\.\.\.)? is not valid JSON/s,
    'not valid JSON',
  );
  if (body.length >= minRedactedLength) {
    // describeError may have cut a long body short.
    const start = text.indexOf(body.slice(0, maxReasonLength));
    text = start < 0 ? text : `${text.slice(0, start)}<body>`;
  }
  return text.replace(/\p{Cc}+/gu, ' ').slice(0, maxReasonLength);
}

/** Returns the stack frames between the handler and where an error or its cause was thrown, each on a new line. */
export function framesToLog(error: unknown): string {
  try {
    const { cause } = Object(error);
    const frames = [Object(cause).cause, cause, error].flatMap(handlerFramesOf);
    return ['', ...new Set(frames)].join('\n');
  } catch {
    return '';
  }
}

function handlerFramesOf(error: unknown): string[] {
  const { stack, message } = Object(error);
  // The message is left out whole, because it may quote the body, and with it something that looks like a frame.
  const lines = String(stack).replace(message, '').split('\n');
  const frames = lines.slice(lines.findLastIndex((line) => !/^ +at /.test(line)) + 1);
  const ownAt = frames.findIndex((frame) => /at (async )?(\w*HandlerCall\.|#call )/.test(frame));
  return (ownAt < 0 ? frames : frames.slice(0, ownAt)).filter(
    (frame) => !/[ (]node:|(src|dist)[/\\]client[/\\]consumer[/\\]/.test(frame),
  );
}

export function describeDuration(durationMs: number): string {
  const seconds = Math.max(durationMs, 0) / 1000;
  if (seconds < 120) {
    return `${seconds.toFixed(seconds < 10 ? 1 : 0)} s`;
  }
  return seconds < 7_200 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3_600)} h`;
}
