import { randomUUID } from 'node:crypto';
import { clearLine, cursorTo } from 'node:readline';
import { styleText } from 'node:util';
import { escapeControls, escapeControlsInLines } from '../../config/terminal-text.ts';
import { host } from './host.ts';
import { flushOutput, writeOutput } from './standard-output.ts';

/** Stands for ESC in styles until they are printed. Stored text cannot imitate it. */
const escapeMark = randomUUID();

/** Any text may contain what users stored, so every control character but line breaks and styles is escaped. */
function forTerminal(text: string): string {
  return escapeControlsInLines(text).replaceAll(escapeMark, '\x1b');
}

/** Prints the result of a command: its data with --json, and else the text. */
export function report(isJson: boolean, data: unknown, text: string): void {
  const output = isJson ? escapeControlsInLines(JSON.stringify(data, null, 2)) : forTerminal(text);
  writeOutput(`${output}\n`);
}

/** Output below this length is printed at once, so that a command that fails prints no partial JSON. */
const maxPendingLength = 16 * 1024 * 1024;

/** Prints an array as `report` does, without holding all of it in memory. Returns its length. */
export async function reportJsonArray(items: AsyncIterable<unknown>): Promise<number> {
  let pending = '[';
  let count = 0;
  for await (const item of items) {
    const indented = JSON.stringify([item], null, 2).slice('['.length, -'\n]'.length);
    pending += `${count > 0 ? ',' : ''}${escapeControlsInLines(indented)}`;
    count += 1;
    if (pending.length > maxPendingLength) {
      clearProgress();
      writeOutput(pending);
      await flushOutput();
      pending = '';
    }
  }
  writeOutput(`${pending}${count > 0 ? '\n' : ''}]\n`);
  return count;
}

/** Tells the user something that does not belong into a file with the output. */
export function remark(text: string): void {
  host().stderr.write(`${forTerminal(text)}\n`);
}

/** Returns a text in a colour or style, for `report`, if the output goes to a terminal that has it. */
export function styled(style: Parameters<typeof styleText>[0], text: string): string {
  return host().stdout.isTTY && host().stdout.hasColors?.()
    ? styleText(style, escapeControlsInLines(text)).replaceAll('\x1b', escapeMark)
    : text;
}

const numeric = /^(-|\d+(\.\d+)?)$/;

/** Returns rows as aligned columns, below the names of the columns. Columns of numbers end at the same place. */
export function table(names: readonly string[], rows: readonly (readonly string[])[]): string {
  const lines = [names, ...rows].map((line) => line.map(escapeControls));
  const columns = names.map((_name, column) => ({
    width: Math.max(...lines.map((line) => line[column]?.length ?? 0)),
    isNumeric: rows.every((row) => numeric.test(row[column] ?? '')),
  }));
  const [header = '', ...body] = lines.map((line) =>
    columns
      .map(({ width, isNumeric }, column) => {
        const cell = line[column] ?? '';
        return isNumeric ? cell.padStart(width) : cell.padEnd(width);
      })
      .join('  ')
      .trimEnd(),
  );
  return [styled('bold', header), ...body].join('\n');
}

const barWidth = 30;

/**
 * Shows how far a command is, on a terminal only, on one line that the next call replaces.
 *
 * @param part from 0 to 1; undefined when nobody knows how much there is
 */
export function showProgress(text: string, part?: number): void {
  if (host().stderr.isTTY) {
    clearProgress();
    const filled = Math.round(barWidth * Math.min(1, part ?? 0));
    const bar = part === undefined ? '' : `${'█'.repeat(filled).padEnd(barWidth, '░')} `;
    host().stderr.write(`${bar}${escapeControls(text)}`);
  }
}

export function clearProgress(): void {
  if (host().stderr.isTTY) {
    cursorTo(host().stderr, 0);
    clearLine(host().stderr, 0);
  }
}
