import { beforeAll, expect, it } from 'vitest';
import type { Finding } from '../../../src/admin/doctor/finding.ts';
import { joinFindings } from '../../../src/admin/doctor/several-databases.ts';
import {
  encryptionKey,
  otherAccount,
  ownAccount,
  policyOf,
  rootKey,
  TestKeys,
} from '../../access/access-keys.ts';
import { useDatabase } from '../../support/database.ts';
import { openConsole } from './console-port.ts';

const database = useDatabase();
const { pool } = database;

/** Gives doctor a reason to name queues, a topic and schedules that begin with the prefix. */
function faultsOf(prefix: string, accountId = ownAccount) {
  const RedrivePolicy = {
    deadLetterTargetArn: `arn:aws:sqs:us-east-1:${accountId}:${prefix}-dead`,
    maxReceiveCount: 1000,
  };
  const Policy = policyOf({ Principal: '*', Resource: 'arn:aws:sqs:us-east-1:000000000000:other' });
  return `
    set local trunkline.account_id = '${accountId}';
    select trunkline.create_queue('${prefix}-dead', '{"MessageRetentionPeriod": 60}');
    select trunkline.create_queue('${prefix}-slow', '${JSON.stringify({ RedrivePolicy, Policy, VisibilityTimeout: 600, MessageRetentionPeriod: 345_600 })}');
    select trunkline.create_queue('${prefix}-gone'), trunkline.create_topic('${prefix}-events');
    select trunkline.subscribe('${prefix}-events', '${prefix}-gone');
    select trunkline.create_schedule('${prefix}-run-' || n, queue_name => '${prefix}-gone', message_body => 'a', send_at => now())
    from generate_series(1, 6) as n;
    select trunkline.delete_queue('${prefix}-gone');
    select trunkline._send_due_schedules(100)`;
}

beforeAll(async () => {
  await pool.query(faultsOf('secret'));
  await pool.query(faultsOf('team-abroad', otherAccount));
  await pool.query(faultsOf('team'));
});

async function findingsFor(key: typeof rootKey): Promise<Finding[]> {
  const call = await openConsole(database, {
    access: { rootKey, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false },
  });
  const headers = { authorization: `Basic ${btoa(`${key.accessKeyId}:${key.secretAccessKey}`)}` };
  return (await call('health', { headers })).body.findings;
}

const textOf = (findings: Finding[]) => JSON.stringify(findings);

it('names only what the key may view, and still reports the rest', async () => {
  const keys = new TestKeys(database);
  const list = { Action: 'sqs:ListQueues' };
  const broken = await keys.issue();
  await pool.query(`update trunkline.access_keys set encrypted_secret = '', policy = '{}'`);
  const team = await findingsFor(
    await keys.issue(policyOf(list, { Action: '*', Resource: 'arn:aws:*:*:*:team*' })),
  );
  const nobody = await findingsFor(await keys.issue(policyOf(list)));
  const root = await findingsFor(rootKey);

  for (const hidden of ['secret-', 'team-abroad', otherAccount, broken.accessKeyId]) {
    expect(textOf(root)).toContain(hidden);
    expect(textOf(team)).not.toContain(hidden);
  }
  for (const shown of [
    'team-dead',
    'timeout of team-slow',
    '/team-slow',
    'team-events',
    'team-run',
  ]) {
    expect(textOf(team)).toContain(shown);
  }
  expect(textOf(nobody)).not.toMatch(/secret-|team-/);
  expect(textOf(nobody)).toContain('cannot send: 18 that this access key may not view.');
  const abouts = ['access keys', 'policies', 'dead-letter queues', 'subscriptions', 'schedules'];
  const levels = (findings: Finding[]) =>
    new Set(
      findings.flatMap(({ level, about }) => (abouts.includes(about) ? `${level} ${about}` : [])),
    );
  expect(levels(nobody)).toEqual(levels(root));
});

it('hides the names that several databases share', () => {
  const queues = ['secret', 'team'].map((name) => ({ accountId: ownAccount, name }));
  const findings = joinFindings(
    ['main', 'second'].map((name) => ({ name, findings: [], queues })),
    { accountId: ownAccount, accessKeyId: 'key', mayView: ({ queueName }) => queueName === 'team' },
  );
  expect(textOf(findings)).toContain(': 000000000000/team (main, second); 1 more.');
});
