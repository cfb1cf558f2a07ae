import { setImmediate } from 'node:timers/promises';
import { type NotNull, sql } from 'kysely';
import { compilePolicy } from '../../access/policy/policy.ts';
import { findWarnings, type PolicyWarning } from '../../access/policy/warnings.ts';
import { typedDatabase } from '../../postgres/statements/typed-database.ts';
import { readStoredSettings } from '../../postgres/stores/stored-settings.ts';
import { listNames, maySee } from '../viewer.ts';
import type { CheckedDatabase, Finding } from './finding.ts';

const about = 'policies';
const maxListed = 10;

/** Finds stored policies that are invalid, or that have statements which do not do what they appear to. */
export async function checkPolicies({ pool, config, viewer }: CheckedDatabase): Promise<Finding[]> {
  const settings = await readStoredSettings(pool, config);
  const database = typedDatabase(pool);
  const keyPolicies = database
    .selectFrom('trunkline.access_keys')
    .select(['account_id as accountId', 'access_key_id as name', 'policy as document'])
    .select(sql.lit<boolean>(false).as('isQueue'));
  const rows = await database
    .selectFrom('trunkline.queues')
    .select(['account_id as accountId', 'name', 'policy as document'])
    .select(sql.lit<boolean>(true).as('isQueue'))
    .where('policy', 'is not', null)
    .where('forwards_to', 'is', null)
    .$narrowType<{ document: NotNull }>()
    .unionAll(keyPolicies)
    .orderBy('isQueue')
    .orderBy('accountId')
    .orderBy('name')
    .execute();
  const problems: string[] = [];
  const warnings: PolicyWarning[] = [];
  const totals = { problem: 0, notice: 0 };
  for (const { accountId, name, isQueue, document } of rows) {
    const owner = isQueue ? `queue ${accountId}/${name}` : `access key ${name}`;
    const policy = compilePolicy(document, isQueue ? 'resource' : 'identity');
    const isShown = isQueue
      ? maySee(viewer, 'queue', { accountId, name })
      : viewer === undefined || viewer.accessKeyId === name;
    if (policy.problem === undefined) {
      const queue = isQueue ? { accountId, name } : undefined;
      const found = findWarnings(policy, owner, { ...settings, queue });
      totals.notice += found.length;
      warnings.push(...(isShown ? found : []));
    } else {
      totals.problem += 1;
      const tool = isQueue
        ? 'the root key or trunkline.set_queue_attributes'
        : '`trunkline keys set-policy`';
      if (isShown) {
        problems.push(
          `The policy of ${owner} is invalid, so it denies every request once signatures are required. ${policy.problem} Replace it using ${tool}.`,
        );
      }
    }
    // The console runs this inside a server, which thousands of policies must not stall.
    await setImmediate();
  }
  warnings.sort((one, other) => Number(other.isPermissive) - Number(one.isPermissive));
  const notices = warnings.map(({ text }) => text);
  const findings = [
    ...summarize('problem', problems, totals.problem),
    ...summarize('notice', notices, totals.notice),
  ];
  return findings.length > 0
    ? findings
    : [{ level: 'ok', about, text: `${rows.length} checked, no warnings.` }];
}

function summarize(level: Finding['level'], texts: readonly string[], total: number): Finding[] {
  const listed = texts.slice(0, maxListed);
  if (listed.length === 0 && total > 0) {
    const summary =
      level === 'problem' ? 'Some policies are invalid' : 'There are warnings about policies';
    listed.push(`${summary}: ${listNames([], total)}.`);
  } else if (total > listed.length) {
    listed.push(
      `${total - listed.length} more not shown. \`trunkline policy explain\` checks a single queue and key.`,
    );
  }
  return listed.map((text) => ({ level, about, text }));
}
