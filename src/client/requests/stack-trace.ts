import { withoutForbiddenCharacters } from '../../sqs/text.ts';

/** Holds the error in a consumer's request to dead-letter, whose `reason` is only a string. */
export const thrownKey: unique symbol = Symbol.for('trunkline.thrown');

/** The database keeps no more. */
const maxLength = 4_096;

const frame = /^\s+at .*(:\d+:\d+|<anonymous>|native|index \d+)\)?$/;

/**
 * Returns the frames of an error's stack trace. The rest of `stack` repeats the message, which can hold the parameters
 * that `describeError` leaves out. Never throws.
 */
export function framesOf(thrown: unknown): string | undefined {
  try {
    const { stack, message } = Object(thrown);
    // A message can quote another stack trace.
    const quoted = new Set(
      String(message)
        .split('\n')
        .map((line) => line.trim()),
    );
    let frames = '';
    for (const line of typeof stack === 'string' ? stack.split('\n') : []) {
      const text = line.trim();
      if (frames.length + text.length < maxLength && frame.test(line) && !quoted.has(text)) {
        frames += `${text}\n`;
      }
    }
    return withoutForbiddenCharacters(frames.trimEnd()) || undefined;
  } catch {
    return undefined;
  }
}
