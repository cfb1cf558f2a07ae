import { randomUUID } from 'node:crypto';
import type { Pool } from 'pg';
import { onTestFinished } from 'vitest';

/** Creates a role for one test. Roles belong to the whole cluster, so the name is random. */
export async function temporaryRole(pool: Pool): Promise<string> {
  const role = `trunkline_test_${randomUUID().slice(0, 8)}`;
  await pool.query(`create role ${role}`);
  onTestFinished(async () => {
    await pool.query(`drop owned by ${role} cascade; drop role ${role}`);
  });
  return role;
}
