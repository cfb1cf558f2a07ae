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
    client.on('notice', collectInto(warnings));
  });
  return () => warnings.splice(0);
}

/** Runs work on a connection that others also use, and returns its result with its own warnings. */
export async function withWarnings<Result>(
  client: PoolClient,
  work: () => Promise<Result>,
): Promise<{ result: Result; warnings: SqlWarning[] }> {
  const warnings: SqlWarning[] = [];
  const collect = collectInto(warnings);
  client.on('notice', collect);
  try {
    return { result: await work(), warnings };
  } finally {
    client.off('notice', collect);
  }
}

type Notice = Record<'code' | 'message' | 'hint', string | undefined>;

function collectInto(warnings: SqlWarning[]): (notice: Notice) => void {
  return ({ code = '', message, hint }) => {
    // The severity is translated, but the class 00 of mere notices is not.
    if (!code.startsWith('00')) {
      const text = [message, hint].filter(Boolean).join(' ');
      warnings.push({ text, isAboutMaintenance: code === '55000' });
    }
  };
}
