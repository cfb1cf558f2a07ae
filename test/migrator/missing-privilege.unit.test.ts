import { DatabaseError } from 'pg';
import { expect, it } from 'vitest';
import { explainMissingPrivilege } from '../../src/migrator/privileges/missing-privilege.ts';

it.each([
  ['CheckMyDatabase', 'GRANT CONNECT ON DATABASE'],
  ['ExecWithCheckOptions', 'no force row level security'],
  ['check_enable_rls', 'no force row level security'],
  ['aclcheck_error', 'belongs to another database role'],
])('explains a refusal by %s in any language', (routine, advice) => {
  const error = new DatabaseError('keine Berechtigung', 0, 'error');
  Object.assign(error, { severity: 'FEHLER', code: '42501', routine });
  expect(explainMissingPrivilege(error)).toContain(advice);
});
