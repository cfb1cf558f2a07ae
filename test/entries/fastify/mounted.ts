import type { FastifyInstance } from 'fastify';
import { onTestFinished } from 'vitest';
import trunkline, { type TrunklinePluginOptions } from '../../../src/entries/fastify/index.ts';

/** Registers the plugin, listens until the test ends, and returns the application's origin. */
export async function mount(
  app: FastifyInstance,
  options: TrunklinePluginOptions,
  outerPrefix = '',
): Promise<string> {
  onTestFinished(() => app.close());
  await app.register(
    async (scope) => scope.register(trunkline, { accessKeys: false, ...options }),
    { prefix: outerPrefix },
  );
  return await app.listen({ host: '127.0.0.1', port: 0 });
}

/** Returns Fastify's option for a logger that collects its lines. */
export function collectingLogger(lines: { level: number; msg: string }[]) {
  return { logger: { stream: { write: (line: string) => lines.push(JSON.parse(line)) } } };
}
