import type { Pool } from 'pg';
import { describe, expect, it } from 'vitest';
import { thisRelease } from '../../src/migrator/release.ts';
import { buildScript } from '../../src/migrator/script/script.ts';
import { describeInstallation, listWriters, reduceToDump } from '../migrator/scripted.ts';
import { runCli } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';
import { openSession } from '../support/sessions.ts';
import { type Recording, readShifted, restoreDump } from './fixtures.ts';
import { releases } from './releases.ts';
import { useTemplate } from './templates.ts';

const script = await buildScript(thisRelease, '0.9.0');
const fullScript = await buildScript();
const copy090 = useTemplate((url) => restore(url, '0.9.0'));

function restore(url: string, version: string): Promise<void> {
  const fixture = new URL(`releases/${version}/fixture.json.gz`, import.meta.url);
  return restoreDump(url, readShifted<Recording & { dump: string }>(fixture, 60_000).dump);
}

/** A dump rewrites the parsed bodies of functions and views, and a fixture shifts times, so this leaves those out. */
async function describeRestored(pool: Pool): Promise<string[]> {
  const lines = await describeInstallation(pool);
  return lines.map((line) =>
    line.replace(/[\d-]{10}T[\d:]{8}Z/g, '').replace(/\n(BEGIN ATOMIC|RETURN | {3}FROM ).*/s, ''),
  );
}

describe('trunkline sql --from', () => {
  it('prints a script without the unchanged files', async () => {
    const { output } = await runCli(['sql', '--from', '0.9.0']);
    expect(output === `${script}\n`).toBe(true);
    expect(output).not.toContain('create table trunkline.messages');
    expect(output.length).toBeLessThan(fullScript.length);
    const recent = await runCli(['sql', '--from', releases.at(-1)?.version ?? '']);
    expect(recent.output).toContain('trunkline');
    expect(recent.output.length).toBeLessThan(fullScript.length / 2);
  });

  it.each(['0.9.7', '99.0.0', 'latest'])('lists the releases when given %s', async (version) => {
    expect(await runCli(['sql', '--from', version])).toMatchObject({
      exitCode: 1,
      output: '',
      errors: expect.stringContaining('Choose one of 0.1.0, 0.2.0'),
    });
  });
});

describe.each(['a database', 'a schema dump'])(
  'The script from 0.9.0 on %s of that release',
  (kind) => {
    it('does what the full script does, ends with a notice about maintenance, and then does nothing', async () => {
      const [partial, full] = [await copy090(), await copy090()];
      for (const { pool } of [partial, full]) {
        await pool.query(kind === 'a schema dump' ? reduceToDump : '');
      }
      await full.pool.query(fullScript);
      const session = await openSession(partial);
      const notices: unknown[] = [];
      session.on('notice', ({ message }) => notices.push(message));
      await session.query(script);
      expect(notices.splice(0).at(-1)).toContain('`call trunkline.run_maintenance()`');
      expect(await describeRestored(partial.pool)).toEqual(await describeRestored(full.pool));

      const writers = await listWriters(partial.pool);
      await session.query(script);
      expect(notices).toEqual([]);
      expect(await listWriters(partial.pool)).toEqual(writers);
    });
  },
);

describe('The script from 0.9.0 on another schema', () => {
  const { url, pool } = useDatabase({ isMigrated: false });

  it('names the full script, whatever version the schema claims, and leaves a later one alone', async () => {
    const expectRefusal = (reason: string) =>
      expect(pool.query(script)).rejects.toMatchObject({
        code: '55000',
        message: expect.stringMatching(`${reason}. Run the full script`),
      });
    await expectRefusal('is not installed');
    await restore(url, '0.8.0');
    await expectRefusal('version 0.8.0');
    await pool.query(`update trunkline.schema_version set version = '0.9.0'`);
    await expectRefusal('version 0.9.0');

    await pool.query(`update trunkline.schema_version set version = '99.0.0'`);
    const writers = await listWriters(pool);
    await pool.query(script);
    expect(await listWriters(pool)).toEqual(writers);

    await pool.query(reduceToDump);
    await expectRefusal('version 0.8.0');
  });
});
