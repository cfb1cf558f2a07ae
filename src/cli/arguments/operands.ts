import type { Argv } from 'yargs';

/** No argument of a process can contain this character. */
const mark = '\0';

/** Takes the place of `--`, so that an option before it cannot take an operand for its value. */
const endOfOptions = 'end-of-options';

/** yargs drops the words after `--`. With a mark in front, each of them is an ordinary positional argument. */
export function markOperands(words: readonly string[]): readonly string[] {
  const end = words.indexOf('--');
  // For a shell's completion, the dashes are the start of an option.
  if (end === -1 || words[0] === '--get-yargs-completions') {
    return words;
  }
  const operands = words.slice(end + 1).map((word) => mark + word);
  return [...words.slice(0, end), `--${endOfOptions}`, ...operands];
}

function unmark(value: unknown): unknown {
  if (Array.isArray(value)) {
    return value.map(unmark);
  }
  return typeof value === 'string' && value.startsWith(mark) ? value.slice(mark.length) : value;
}

/** Makes a parser remove the marks of {@link markOperands} before it validates the arguments. */
export function withOperands(parser: Argv): Argv {
  return parser.option(endOfOptions, { type: 'boolean', hidden: true }).middleware((options) => {
    for (const [name, value] of Object.entries(options)) {
      options[name] = unmark(value);
    }
  }, true);
}
