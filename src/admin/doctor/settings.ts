import { typedDatabase } from '../../postgres/statements/typed-database.ts';
import { describeDifferences, readStoredSettings } from '../../postgres/stores/stored-settings.ts';
import type { CheckedDatabase, Finding } from './finding.ts';

export async function checkStoredSettings({
  pool,
  config,
  viewer,
}: CheckedDatabase): Promise<Finding[]> {
  const about = 'stored settings';
  const stored = await readStoredSettings(pool);
  const findings: Finding[] = [];
  const differences = describeDifferences(stored, config);
  if (differences.length > 0) {
    const text = `They differ from this configuration. A server that starts with it changes ${differences.join(', ')}.`;
    findings.push({ level: 'notice', about, text });
  }
  const queues = typedDatabase(pool).selectFrom('trunkline.queues').select('account_id');
  const rows = await queues
    .where('forwards_to', 'is', null)
    .where(({ not, exists }) => not(exists(queues.where('account_id', '=', stored.accountId))))
    .limit(1)
    .execute();
  for (const row of rows) {
    const other =
      (viewer?.accountId ?? row.account_id) === row.account_id ? row.account_id : '<hidden>';
    const text = `Queue names refer to account ${stored.accountId}, which has no queues, while account ${other} has some. If that is unintended, run \`trunkline migrate\` with TRUNKLINE_ACCOUNT_ID=${other} and restart the servers.`;
    findings.push({ level: 'notice', about, text });
  }
  const text = `The account is ${stored.accountId} and the region is ${stored.region}.`;
  return findings.length > 0 ? findings : [{ level: 'ok', about, text }];
}
