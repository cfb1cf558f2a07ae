import { describe, expect, it } from 'vitest';
import { MigrationError, migrate } from '../../src/migrator/migrate.ts';
import { useDatabase } from '../support/database.ts';
import { makeRelease } from '../upgrades/made-up-release.ts';
import { upgrades } from '../upgrades/team.ts';

/** The test servers lack the extension, so a migration raises its error. */

const { url } = useDatabase();

function makeFailing(statement: string) {
  return makeRelease({ version: '99.0.0' }, (files) =>
    files.write('9001_refused.sql', `create sequence trunkline.refused;\n${statement};`),
  );
}

const refusal = `do $$ begin raise cardinality_violation using message = 'UPDATE requires a WHERE clause'; end $$`;

describe.each(Object.entries(upgrades))('The %s', (_, upgrade) => {
  it('names the setting that turns pg-safeupdate off', async () => {
    await expect(upgrade(url, await makeFailing(refusal))).rejects.toThrow(
      /UPDATE requires a WHERE clause \(in migrations\/9001_refused.sql\).*set safeupdate.enabled = off/,
    );
  });

  it('leaves other cardinality violations as they are', async () => {
    const release = await makeFailing('select (select generate_series(1, 2))');
    await expect(upgrade(url, release)).rejects.toMatchObject({
      code: '21000',
      message: expect.not.stringContaining('safeupdate'),
    });
  });
});

it('throws an error that commands and servers print without a stack trace', async () => {
  const release = await makeFailing(refusal);
  await expect(migrate(url, undefined, { release })).rejects.toThrow(MigrationError);
});
