import { setImmediate } from 'node:timers/promises';
import { compilePolicy } from '../access/policy/policy.ts';
import { findWarnings, type PolicyWarning } from '../access/policy/warnings.ts';
import { readStoredSettings } from '../db/stored-settings.ts';
import type { CheckedDatabase, Finding } from './finding.ts';

interface StoredPolicy {
  accountId: string;
  /** A queue name or an access key ID. */
  name: string;
  isQueue: boolean;
  document: string;
}

const about = 'policies';
const maxListed = 10;

/** Finds stored policies that are invalid, or that have statements which do not do what they appear to. */
export async function checkPolicies({ pool, config }: CheckedDatabase): Promise<Finding[]> {
  const settings = await readStoredSettings(pool, config);
  const { rows } = await pool.query<StoredPolicy>(
    `select account_id as "accountId", name, true as "isQueue", policy as document
    from trunkline.queues
    where policy is not null and forwards_to is null
    union all
    select account_id, access_key_id, false, policy
    from trunkline.access_keys
    order by "isQueue", "accountId", name`,
  );
  const problems: string[] = [];
  const warnings: PolicyWarning[] = [];
  for (const { accountId, name, isQueue, document } of rows) {
    const owner = isQueue ? `queue ${accountId}/${name}` : `access key ${name}`;
    const policy = compilePolicy(document, isQueue ? 'resource' : 'identity');
    if (policy.problem === undefined) {
      const queue = isQueue ? { accountId, name } : undefined;
      warnings.push(...findWarnings(policy, owner, { ...settings, queue }));
    } else {
      const tool = isQueue
        ? 'the root key or trunkline.set_queue_attributes'
        : '`trunkline keys set-policy`';
      problems.push(
        `The policy of ${owner} is invalid, so it denies every request once signatures are required. ${policy.problem} Replace it using ${tool}.`,
      );
    }
    // The console runs this inside a server, which thousands of policies must not stall.
    await setImmediate();
  }
  warnings.sort((one, other) => Number(other.isPermissive) - Number(one.isPermissive));
  const notices = warnings.map(({ text }) => text);
  const findings = [...summarize('problem', problems), ...summarize('notice', notices)];
  return findings.length > 0
    ? findings
    : [{ level: 'ok', about, text: `${rows.length} checked, no warnings.` }];
}

function summarize(level: Finding['level'], texts: readonly string[]): Finding[] {
  const listed = texts.slice(0, maxListed);
  if (texts.length > maxListed) {
    listed.push(
      `${texts.length - maxListed} more not shown. \`trunkline policy explain\` checks a single queue and key.`,
    );
  }
  return listed.map((text) => ({ level, about, text }));
}
