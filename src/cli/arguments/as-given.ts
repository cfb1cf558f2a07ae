import type { Argv } from 'yargs';
import { Parser } from 'yargs/helpers';
import { CommandError } from '../command-error.ts';
import { invalidValue } from './options.ts';

/** yargs changes or drops some arguments without a word. A command must get each as it was given, or refuse it. */

/** No argument of a process can contain this character. yargs leaves a value alone if it begins with it. */
const mark = '\0';

/** Takes the place of `--`, so that an option before it cannot take an operand for its value. */
const endOfOptions = 'end-of-options';

function split(words: readonly string[]): [before: readonly string[], operands: readonly string[]] {
  const end = words.indexOf('--');
  return end === -1 ? [words, []] : [words.slice(0, end), words.slice(end + 1)];
}

/** Only here does the word ask for help. Anywhere else, it may be a name or a body. */
const askingForHelp = /^((keys|policy|queues|schedules|topics) )?help$/;

/** yargs would drop the words after `--` and the quotes of `--body="a"`, and answer the operand `help` with help. */
export function markValues(words: readonly string[]): readonly string[] {
  // For a shell's completion, the dashes are the start of an option.
  if (words[0] === '--get-yargs-completions' || askingForHelp.test(words.join(' '))) {
    return words;
  }
  const [before, operands] = split(words);
  return [
    ...before.map((word) =>
      word === 'help' ? mark + word : word.replace(/^--[^=]+=(?=["'])/, `$&${mark}`),
    ),
    ...(words.includes('--') ? [`--${endOfOptions}`] : []),
    ...operands.map((word) => mark + word),
  ];
}

function unmark(value: unknown): unknown {
  if (Array.isArray(value)) {
    return value.map(unmark);
  }
  return typeof value === 'string' && value.startsWith(mark) ? value.slice(mark.length) : value;
}

type Parsed = Record<string, unknown>;

/** A command's options and operands. The type declarations of yargs omit the method that returns them. */
interface Declared {
  key: Record<string, true>;
  array: string[];
  boolean: string[];
}

/** yargs reads any value but `true` as false, so `--dry-run=True` and `--dry-run=` would make changes. */
function readBoolean(name: string, value: string, parsed: Parsed): void {
  if (!/^(true|false|no|off|0)$/i.test(value)) {
    throw invalidValue(`--${name} must be true or false.`, value);
  }
  if (value !== 'true' && value.toLowerCase() === 'true') {
    parsed[name] = true;
    parsed[Parser.camelCase(name)] = true;
  }
}

/** In `send q --json true`, the word `true` could be the flag's value or the body. */
function lacksBody(parsed: Parsed, declared: Declared): boolean {
  return ['body', 'message'].some((name) => name in declared.key && parsed[name] === undefined);
}

function checkOption(
  word: string,
  next: string | undefined,
  parsed: Parsed,
  declared: Declared,
): void {
  const [, negation, spelling = '', inline] = /^--(no-)?([^=]+)(?:=(.*))?$/s.exec(word) ?? [];
  const name = Parser.decamelize(Parser.camelCase(spelling), '-');
  if (!Object.hasOwn(declared.key, name)) {
    return;
  }
  const value = parsed[name];
  if (declared.boolean.includes(name)) {
    if (inline !== undefined) {
      readBoolean(name, inline, parsed);
    } else if (
      name === 'json' &&
      /^(true|false)$/.test(next ?? '') &&
      lacksBody(parsed, declared)
    ) {
      throw new CommandError(`Write --json=${next}, or put --json after the operand ${next}.`);
    }
  } else if (negation) {
    throw new CommandError(`--${name} takes a value, so there is no ${word}.`);
  } else if (value && !declared.array.includes(name) && value !== (inline ?? next)) {
    // yargs makes an array of a repeated option, and lets an operand replace the option of its name.
    throw new CommandError(`--${name} can be given only once, and needs a value.`);
  }
}

/** Makes a parser remove the marks of {@link markValues}, and compare its result with the words that were given. */
export function takeAsGiven(parser: Argv, given: readonly string[]): Argv {
  let [words] = split(given);
  return parser
    .parserConfiguration({ 'dot-notation': false, 'parse-numbers': false })
    .option(endOfOptions, { type: 'boolean', hidden: true })
    .middleware((parsed) => {
      for (const [name, value] of Object.entries(parsed)) {
        parsed[name] = unmark(value);
      }
      if (parsed['help']) {
        return;
      }
      const declared: Declared = Reflect.get(parser, 'getOptions').call(parser);
      for (const [index, word] of words.entries()) {
        // As an operand, such a word would become an empty string.
        if (/^(-|-{3,}(=.*)?)$/s.test(word) && !Object.values(parsed).flat().includes(word)) {
          throw new CommandError(`To pass ${word} as an operand, put -- before it.`);
        }
        checkOption(word, words[index + 1], parsed, declared);
      }
      // After a subcommand has run, yargs calls this again for its parent, with the values that it has converted.
      words = [];
    }, true);
}
