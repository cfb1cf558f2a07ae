import { version } from '../config/package.ts';

const advice =
  'It takes its settings from the environment, as docs/reference/configuration.md describes.\nFor commands and options, run `npx --no-install trunkline --help`.';

/** Ends the process after printing the help or the version, if the arguments ask for one. */
export function answerArguments(words: readonly string[]): void {
  // With a value, -h is an attempt to set the host.
  if (words.includes('--help') || words[0] === 'help' || words.at(-1) === '-h') {
    exitWith(`Usage: node dist/main.js\n\nThis starts the Trunkline server. ${advice}`);
  }
  if (words.includes('--version')) {
    exitWith(version);
  }
  // Deployments may pass other arguments, so they must not prevent the start. They may also contain secrets.
  if (words.some((word) => word !== 'serve')) {
    process.stderr.write(`The server ignores its arguments. ${advice}\n`);
  }
}

function exitWith(text: string): never {
  process.stdout.write(`${text}\n`);
  process.exit(0);
}
