import { createRequire } from 'node:module';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { fromMikroOrm } from '../../../src/client/index.ts';
import { packageDirectory } from '../../../src/config/package.ts';
import { useDatabase } from '../../support/database.ts';

const database = useDatabase();

describe.each([
  [6, '.'],
  [7, '.ci/clients'],
])('On MikroORM %i', (_version, project) => {
  const { MikroORM } = createRequire(join(packageDirectory, project, 'package.json'))(
    '@mikro-orm/postgresql',
  );

  async function open(schemaGenerator: object) {
    const discovery = { warnWhenNoEntities: false };
    const orm = await MikroORM.init({ clientUrl: database.url, discovery, schemaGenerator });
    onTestFinished(() => orm.close());
    return orm;
  }

  it.each([{}, { ignoreSchema: ['other'] }])(
    'refuses a configuration with %j, which would drop the tables',
    async (settings) => {
      const orm = await open(settings);
      expect(await orm.schema.getUpdateSchemaSQL()).toMatch(/drop table .*"trunkline"/);
      expect(() => fromMikroOrm(orm.em)).toThrow("ignoreSchema: ['trunkline']");
    },
  );

  it('accepts the setting that it names, which leaves the schema alone', async () => {
    const orm = await open({ ignoreSchema: ['other', 'trunkline'] });
    expect(await orm.schema.getUpdateSchemaSQL()).not.toContain('trunkline');
    expect(() => fromMikroOrm(orm.em)).not.toThrow();
  });
});
