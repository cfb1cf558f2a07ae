import { createInterface } from 'node:readline/promises';
import { haveLossesChanged, secondQuestion } from '../../admin/changed-losses.ts';
import { escapeControls, escapeControlsInLines } from '../../config/terminal-text.ts';
import { CommandError } from '../command-error.ts';
import { host } from './host.ts';

/**
 * Asks about a change that takes whatever is there. If that is no longer what the user has seen, it asks once more.
 *
 * @param losses the first count, if the caller has it
 * @throws {CommandError} when the user does not agree, or cannot be asked
 */
export async function confirmLosses(
  question: string,
  countLosses: () => Promise<string[]>,
  losses?: string[],
): Promise<void> {
  const shown = losses ?? (await countLosses());
  await confirm(question, shown);
  const current = await countLosses();
  if (haveLossesChanged(shown, current)) {
    await confirm(question, [secondQuestion, ...current]);
  }
}

/**
 * @param losses what the change would destroy, which is shown even if nobody can be asked
 * @throws {CommandError} when the user does not agree, or cannot be asked
 */
export async function confirm(question: string, losses: readonly string[] = []): Promise<void> {
  for (const loss of losses) {
    host().stderr.write(`${escapeControls(loss)}\n`);
  }
  if (!host().stdin.isTTY) {
    throw new CommandError(
      'Cannot ask for confirmation without a terminal. To proceed anyway, add --yes.',
    );
  }
  using terminal = createInterface({ input: host().stdin, output: host().stderr });
  const answer = await terminal.question(`${escapeControlsInLines(question)} (y/N) `);
  if (!/^y(es)?$/i.test(answer.trim())) {
    throw new CommandError('Nothing was changed.');
  }
}
