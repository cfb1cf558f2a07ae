import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { migrate } from '../../src/migrator/migrate.ts';
import { thisRelease } from '../../src/migrator/release.ts';
import { temporaryRole } from '../sql/access/temporary-role.ts';
import { bodiesIn, createTopic, fifo, staging } from '../sql/at-commit/staged-calls.ts';
import { useDatabase } from '../support/database.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { openSessionAs } from '../support/sessions.ts';
import { createQueue } from '../support/sql-api-calls.ts';
import { extractCommit, isInHistory } from './released-build.ts';

const release300 = '3da26b06';

describe.runIf(prerequisite('The git history', isInHistory(release300)))(
  'A role that could send and publish before the upgrade',
  () => {
    const database = useDatabase({ isMigrated: false });
    const { pool, url } = database;

    it('can do both at the commit, on the connection that it has', async () => {
      const migrationsDirectory = join(await extractCommit(release300), 'migrations');
      await migrate(url, undefined, {
        release: { ...thisRelease, version: '3.0.0', migrationsDirectory },
      });
      const queue = await createQueue(pool, fifo);
      const topic = await createTopic(pool, queue);
      const role = await temporaryRole(pool);
      await pool.query(`select trunkline.grant_queues('${role}', '${queue}', '{send}'),
        trunkline.grant_topics('${role}', '${topic}', '{publish}')`);
      const session = await openSessionAs(database, role);
      const publish = (body: string) =>
        `select trunkline.publish('${topic}', '${body}', null, null, 'g', '${body}');`;
      await session.query(publish('1'));

      await migrate(url);
      await session.query(`${publish('2')} ${staging(queue, '3')} ${staging(topic, '4')}`);
      expect(await bodiesIn(pool, queue)).toEqual(['1', '2', '3', '4']);
    });
  },
);
