// Compiles only while a program that uses what 1.1.0 added to the library does.
import type { Pool, PoolClient } from 'pg';
import {
  HandlerAbortedError,
  type Message,
  type MessageSource,
  Trunkline,
  Worker,
} from '../../../../src/client/index.ts';

declare const pool: Pool;
const trunkline = new Trunkline(pool);

const thumbnail = trunkline.declareJob<{ file: string }>('thumbnail', {
  hasOnFailed: true,
  visibilityTimeout: 600,
  heartbeatIntervalMs: 1_000,
});

const render = trunkline.defineJob<string>('render', {
  heartbeatIntervalMs: 500,
  handler(_job, { signal }) {
    const wasRemoved: boolean | undefined =
      signal.reason instanceof HandlerAbortedError && signal.reason.wasRemoved;
    if (wasRemoved) {
      throw new HandlerAbortedError('message lost', { wasRemoved });
    }
  },
});

export const worker: Worker = new Worker([
  render,
  thumbnail.withHandler({
    onFailedOnly: true,
    heartbeatIntervalMs: 500,
    async onFailed({ value }, tx) {
      await tx.query('update photos set has_failed = true where file = $1', [value?.file]);
    },
  }),
]);

export async function cancelImport(group: string, tx: PoolClient): Promise<boolean> {
  return (await render.cancel({ group })) || (await thumbnail.cancel({ group }, tx));
}

export async function findRemoved(source: MessageSource, messages: Message[]): Promise<Message[]> {
  return (await source.findRemoved?.(messages)) ?? [];
}
