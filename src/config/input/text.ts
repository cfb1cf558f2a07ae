import { closeSync, existsSync, openSync, readSync } from 'node:fs';
import { TextDecoder } from 'node:util';
import { errorAt, InputError } from './input-error.ts';
import { inputLimits, mebibyte } from './limits.ts';

/** Decodes users' files and standard input: UTF-8, or UTF-16 with a byte order mark (BOM). Throws InputError. */

export interface Line {
  number: number;
  text: string;
}

const newlines = {
  'utf-8': Buffer.from([0x0a]),
  'utf-16le': Buffer.from([0x0a, 0]),
  'utf-16be': Buffer.from([0, 0x0a]),
};

type Encoding = keyof typeof newlines;

function encodingOf(start: Buffer): Encoding {
  const bom = start.toString('hex', 0, 2);
  if (bom === 'fffe') {
    return 'utf-16le';
  }
  return bom === 'feff' ? 'utf-16be' : 'utf-8';
}

/** Returns the offset after the next newline, or 0 if there is none. */
function endOfLine(bytes: Buffer, encoding: Encoding): number {
  const newline = newlines[encoding];
  let index = bytes.indexOf(newline);
  // In UTF-16 the same bytes can also straddle two characters.
  while (index > 0 && index % newline.length !== 0) {
    index = bytes.indexOf(newline, index + 1);
  }
  return index < 0 ? 0 : index + newline.length;
}

/** Keeps line endings and a UTF-8 BOM. Returns undefined for anything but text. */
function tryDecode(bytes: Buffer, encoding: Encoding): string | undefined {
  try {
    const text = new TextDecoder(encoding, { fatal: true, ignoreBOM: encoding === 'utf-8' }).decode(
      bytes,
    );
    return text.includes('\0') ? undefined : text;
  } catch {
    return undefined;
  }
}

function decode(
  bytes: Buffer,
  source: string,
  encoding = encodingOf(bytes),
  firstLine = 1,
): string {
  const text = tryDecode(bytes, encoding);
  if (text !== undefined) {
    return text;
  }
  for (let line = firstLine, rest = bytes; ; line += 1) {
    const end = endOfLine(rest, encoding);
    if (end === 0 || tryDecode(rest.subarray(0, end), encoding) === undefined) {
      const guess = rest.includes(0)
        ? 'binary, truncated, or UTF-16 without a byte order mark'
        : 'Windows-1252';
      throw errorAt(source, line, `This is not UTF-8 text; it may be ${guess}. Save it as UTF-8.`);
    }
    rest = rest.subarray(end);
  }
}

/** Concatenated files have a BOM at the start of each part. */
function normalize(text: string): string {
  return text.replace(/\r{1,2}\n|\r/g, '\n').replace(/(^|\n)\uFEFF+/g, '$1');
}

function tooLarge(source: string, limitMiB: number): InputError {
  return new InputError(`${source} is larger than the limit of ${limitMiB} MiB.`);
}

/** Counts while reading, because pipes and devices have no size. */
function readBytes(path: string, limitMiB: number): Buffer {
  const bytes = Buffer.allocUnsafe(limitMiB * mebibyte + 1);
  let file: number | undefined;
  try {
    file = openSync(path, 'r');
    for (let size = 0; size < bytes.length; ) {
      const count = readSync(file, bytes, size, bytes.length - size, null);
      if (count === 0) {
        return bytes.subarray(0, size);
      }
      size += count;
    }
  } catch (error) {
    if (path === '-' && !existsSync(path)) {
      throw new InputError('There is no file named "-". To read standard input, use /dev/stdin.');
    }
    throw new InputError(
      `${path} cannot be read: ${error instanceof Error ? error.message : error}`,
      { cause: error },
    );
  } finally {
    if (file !== undefined) {
      closeSync(file);
    }
  }
  throw tooLarge(path, limitMiB);
}

/** Returns the contents of a file with LF line endings and no BOM. */
export function readTextFile(path: string, limitMiB: number = inputLimits.fileMiB): string {
  return normalize(decode(readBytes(path, limitMiB), path));
}

/** Like `readTextFile`, for formats such as PEM in which only ASCII matters and comments may have any encoding. */
export function readAsciiFile(path: string): string {
  const bytes = readBytes(path, inputLimits.fileMiB);
  return normalize(new TextDecoder(encodingOf(bytes)).decode(bytes));
}

/** Returns a whole stream. Valid UTF-8 is preserved byte for byte. */
export async function readVerbatim(input: AsyncIterable<Buffer>, source: string): Promise<string> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of input) {
    size += chunk.length;
    if (size > inputLimits.messageMiB * mebibyte) {
      throw tooLarge(source, inputLimits.messageMiB);
    }
    chunks.push(chunk);
  }
  return decode(Buffer.concat(chunks), source);
}

/** Yields the lines after the first `skip`. node:readline has no length limit and also splits at U+2028. */
export async function* readLines(
  input: AsyncIterable<Buffer>,
  source: string,
  skip = 0,
): AsyncGenerator<Line> {
  let encoding: Encoding | undefined;
  let number = 0;
  let parts: Buffer[] = [];
  let size = 0;
  let rest: Buffer = Buffer.alloc(0);

  function take(length: number): void {
    size += length;
    if (size > inputLimits.messageMiB * mebibyte) {
      throw errorAt(
        source,
        number + 1,
        `The line is longer than the limit of ${inputLimits.messageMiB} MiB.`,
      );
    }
    parts.push(rest.subarray(0, length));
    rest = rest.subarray(length);
  }

  function* flush(): Generator<Line> {
    const bytes = Buffer.concat(parts);
    [parts, size] = [[], 0];
    const decoded = decode(bytes, source, encoding, number + 1);
    for (const text of normalize(decoded).replace(/\n$/, '').split('\n')) {
      number += 1;
      if (number > skip) {
        yield { number, text };
      }
    }
  }

  for await (const chunk of input) {
    rest = Buffer.concat([rest, chunk]);
    if (encoding !== undefined || rest.length >= 2) {
      encoding ??= encodingOf(rest);
      for (let end = endOfLine(rest, encoding); end > 0; end = endOfLine(rest, encoding)) {
        take(end);
        yield* flush();
      }
      // Half a UTF-16 code unit waits for the next chunk.
      take(rest.length - (rest.length % newlines[encoding].length));
    }
  }
  take(rest.length);
  yield* flush();
}
