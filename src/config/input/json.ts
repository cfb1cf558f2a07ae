import { errorAt } from './input-error.ts';
import { inputLimits, mebibyte, tooDeep } from './limits.ts';
import { type Line, readTextFile } from './text.ts';

export interface JsonDocument {
  value: unknown;
  firstLine: number;
  lastLine: number;
  length: number;
}

/** Collects the lines of one JSON document, and enforces the limits before anything is parsed. */
class DocumentLines {
  readonly #source: string;
  readonly #firstLine: number;
  readonly #lines: string[] = [];
  #length = 0;
  #values = 0;
  #depth = 0;

  constructor(source: string, firstLine: number) {
    this.#source = source;
    this.#firstLine = firstLine;
  }

  /** Returns whether the document continues on the next line. */
  add(text: string): boolean {
    let isInString = false;
    for (let index = 0; index < text.length; index += 1) {
      const character = text[index];
      if (character === '"') {
        isInString = !isInString;
      } else if (isInString) {
        index += character === '\\' ? 1 : 0;
      } else if (character === '}' || character === ']') {
        this.#depth -= 1;
      } else if (character === ',') {
        this.#values += 1;
      } else if (character === '{' || character === '[') {
        this.#values += 1;
        this.#depth += 1;
        if (this.#depth > inputLimits.depth) {
          throw errorAt(this.#source, this.#firstLine + this.#lines.length, tooDeep);
        }
      }
    }
    this.#lines.push(text);
    this.#length += text.length + 1;
    const { messageMiB, jsonValues, lines } = inputLimits;
    if (
      this.#length > messageMiB * mebibyte ||
      this.#values > jsonValues ||
      this.#lines.length > lines
    ) {
      throw errorAt(
        this.#source,
        this.#firstLine,
        `The JSON document exceeds the limit of ${messageMiB} MiB, ${lines} lines or ${jsonValues} values.`,
      );
    }
    // A truncated line of JSON Lines must not swallow the lines after it.
    return (
      this.#depth > 0 && !isInString && (this.#lines.length > 1 || /[{[]$/.test(text.trimEnd()))
    );
  }

  parse(): JsonDocument {
    const text = this.#lines.join('\n').trimEnd();
    const firstLine = this.#firstLine;
    try {
      return {
        value: JSON.parse(text),
        firstLine,
        lastLine: firstLine + this.#lines.length - 1,
        length: text.length,
      };
    } catch {
      const { offset, cause } = describeSyntaxError(text);
      const before = text.slice(0, offset).split('\n');
      const column = (before.at(-1)?.length ?? 0) + 1;
      throw errorAt(
        this.#source,
        firstLine + before.length - 1,
        `Invalid JSON at column ${column}: ${cause}.`,
      );
    }
  }
}

function parseError(text: string): string {
  try {
    JSON.parse(text);
    return '';
  } catch (error) {
    return String(error);
  }
}

/** JSON.parse omits the position of an unexpected token, which then ends the shortest prefix that has one. */
function errorOffset(text: string): number {
  const position = / at position (\d+)[^"]*$/.exec(parseError(text))?.[1];
  if (position !== undefined) {
    return Number(position);
  }
  let [low, high] = [0, text.length];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const isInvalid = parseError(text.slice(0, middle + 1)).endsWith('is not valid JSON');
    [low, high] = isInvalid ? [low, middle] : [middle + 1, high];
  }
  return low;
}

function describeSyntaxError(text: string): { offset: number; cause: string } {
  const offset = errorOffset(text);
  const found = text[offset];
  const before = text.slice(0, offset).trimEnd();
  if (found === undefined) {
    return { offset, cause: 'unexpected end' };
  }
  if (before.endsWith(',') && (found === '}' || found === ']')) {
    return { offset: before.length - 1, cause: 'trailing comma' };
  }
  const code = `U+${found.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}`;
  return {
    offset,
    cause: `unexpected character ${/[\p{C}\p{Z}]/u.test(found) ? code : `"${found}"`}`,
  };
}

/**
 * Returns the text of a file, once it is known to be JSON.
 *
 * @throws {InputError}
 */
export function readJsonText(path: string): string {
  const text = readTextFile(path);
  const document = new DocumentLines(path, 1);
  for (const line of text.split('\n')) {
    document.add(line);
  }
  document.parse();
  return text;
}

/**
 * Yields consecutive JSON documents, each on one line or pretty-printed.
 *
 * @throws {InputError}
 */
export async function* readJsonDocuments(
  lines: AsyncIterable<Line>,
  source: string,
): AsyncGenerator<JsonDocument> {
  let document: DocumentLines | undefined;
  for await (const { number, text } of lines) {
    if (document !== undefined || text.trim() !== '') {
      document ??= new DocumentLines(source, number);
      if (!document.add(text)) {
        yield document.parse();
        document = undefined;
      }
    }
  }
  if (document !== undefined) {
    yield document.parse();
  }
}
