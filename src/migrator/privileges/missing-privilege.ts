import { isDatabaseError } from '../../postgres/statements/is-database-error.ts';
import { rowSecurityAdvice } from './row-security.ts';

/**
 * Returns which privilege the role of the server needs, or undefined for an error that is about something else. It goes
 * by the error's fields, because the message depends on `lc_messages`.
 */
export function explainMissingPrivilege(error: unknown): string | undefined {
  if (!isDatabaseError(error) || error.code !== '42501') {
    return undefined;
  }
  // requireOwnerBlock has raised this.
  if (error.schema === 'trunkline') {
    return `${error.message} ${error.detail}`;
  }
  if (error.routine === 'CheckMyDatabase') {
    return `The database role may not connect: ${error.message}. Run as an administrator: GRANT CONNECT ON DATABASE <database> TO <role>;`;
  }
  // An error of a file has been raised again, and has lost its routine.
  return ['ExecWithCheckOptions', 'check_enable_rls'].includes(error.routine ?? '') ||
    /row-level security/.test(error.message)
    ? `Row-level security restricts a table in the schema trunkline: ${error.message}. ${rowSecurityAdvice}`
    : `The schema trunkline belongs to another database role: ${error.message}. Run \`trunkline migrate\` or the server as its owner, which \`trunkline doctor\` names.`;
}
