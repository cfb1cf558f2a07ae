// Compiles only while a program that uses what 0.21.0 added to the plugin does.
import type { FastifyInstance } from 'fastify';
import type { Pool } from 'pg';
import trunkline from '../../../../src/plugin/fastify.ts';

export async function protect(app: FastifyInstance, pool: Pool): Promise<void> {
  const { env } = process;
  await app.register(trunkline, {
    pool,
    logLevel: 'warn',
    accessKeys: {
      encryptionKey: env['TRUNKLINE_ENCRYPTION_KEY'],
      previousEncryptionKey: env['TRUNKLINE_PREVIOUS_ENCRYPTION_KEY'],
      rootKey: { accessKeyId: env['ROOT_ID'], secretAccessKey: env['ROOT_SECRET'] },
    },
  });
}

export async function leaveOpen(app: FastifyInstance, pool: Pool): Promise<void> {
  await app.register(trunkline, { pool, accessKeys: false });
}
