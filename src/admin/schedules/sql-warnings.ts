import type { Pool, PoolClient } from 'pg';

export interface SqlWarning {
  /** The message and its hint. */
  text: string;
  isAboutMaintenance: boolean;
}

/**
 * Collects the warnings of every connection that is taken from the pool from now on. The returned function hands over
 * those that have arrived since its previous call.
 */
export function watchWarnings(pool: Pool): () => SqlWarning[] {
  const warnings: SqlWarning[] = [];
  const watched = new WeakSet<PoolClient>();
  pool.on('acquire', (client) => {
    if (watched.has(client)) {
      return;
    }
    watched.add(client);
    client.on('notice', ({ code = '', message, hint }) => {
      // The severity is translated, but the class 00 of mere notices is not.
      if (!code.startsWith('00')) {
        const text = [message, hint].filter(Boolean).join(' ');
        warnings.push({ text, isAboutMaintenance: code === '55000' });
      }
    });
  });
  return () => warnings.splice(0);
}
