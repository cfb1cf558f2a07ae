import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, it } from 'vitest';
import { withoutCommands } from '../../../src/admin/console/advice.ts';

it('leaves no command or flag in any advice of the health checks', () => {
  const admin = resolve(import.meta.dirname, '../../../src/admin');
  const lines = readdirSync(join(admin, 'doctor'))
    .map((file) => `doctor/${file}`)
    .concat('topics/doctor.ts', 'schedules/schedule-health.ts')
    .flatMap((file) => readFileSync(join(admin, file), 'utf8').replaceAll('\\`', '`').split('\n'))
    .filter((line) => line.includes('`trunkline '));
  expect(lines.length).toBeGreaterThan(10);
  expect(lines.map(withoutCommands).filter((line) => /`trunkline |`--/.test(line))).toEqual([]);
});

it.each([
  [
    'Fix the cause, then run `trunkline redrive Q`. Without `--source`, all return.',
    "Fix the cause, then choose Retry on the queue's Failed tab.",
  ],
  [
    'More will not help. `trunkline limits` changes a limit.',
    "More will not help. The queue's Settings tab changes a limit.",
  ],
  [
    'To set it up, start a server, run `trunkline migrate` or call migrate().',
    'To set it up, start a server or call migrate().',
  ],
  ['It lacks rows. Run `trunkline migrate`.', 'It lacks rows. Call migrate().'],
  [
    'The view `trunkline.paused_groups` lists them.',
    'The view `trunkline.paused_groups` lists them.',
  ],
])('rewords %s', (advice, expected) => {
  expect(withoutCommands(advice)).toBe(expected);
});
