import { expect, it } from 'vitest';
import { jsonClient } from '../../../support/clients.ts';
import { useDatabase } from '../../../support/database.ts';
import { inMainDatabase } from '../../../support/other-databases.ts';
import { useServer } from '../../../support/server.ts';
import { continueReceivesFor, unlimitedWait } from '../../../support/server-events.ts';
import { storeGroups } from '../../../support/stored-groups.ts';

const database = useDatabase();
const { pool } = database;
const server = useServer(database);

it.each(['short', 'long'])(
  'continues a %s poll until it finds a message, in one transaction for each part',
  async (kind) => {
    // A long poll continues after the deadline, and a short one must not reach it.
    continueReceivesFor(kind === 'short' ? Infinity : 0);
    const WaitTimeSeconds = kind === 'short' ? 0 : unlimitedWait();
    const sqs = jsonClient(server.url);
    const QueueName = `${kind}.fifo`;
    const { QueueUrl } = await sqs.createQueue({
      QueueName,
      Attributes: { FifoQueue: 'true' },
      tags: inMainDatabase,
    });
    const { rows: queues } = await pool.query<{ id: string }>(
      'select id from trunkline.queues where name = $1',
      [QueueName],
    );
    const queueId = String(queues[0]?.id);
    await storeGroups(pool, queueId, { count: 5_000, isExpired: true });
    await storeGroups(pool, queueId, { count: 1, isExpired: false });
    const { Messages } = await sqs.receiveMessage({ QueueUrl, WaitTimeSeconds });
    sqs.destroy();
    expect(Messages).toMatchObject([{ Body: 'receivable' }]);
    const { rows } = await pool.query<{ transactions: string }>(
      'select count(distinct xmin::text) as transactions from trunkline.message_groups where queue_id = $1',
      [queueId],
    );
    // Five, but for what the reaper may have put aside meanwhile.
    expect(Number(rows[0]?.transactions)).toBeGreaterThanOrEqual(4);
  },
);
