import { cp, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { build } from 'vite';
import { packageDirectory } from '../../src/config/package.ts';
import type { CompiledServer } from '../support/compiled-server.ts';
import { buildCommit, migrateSourceIn } from '../upgrades/released-build.ts';

/** A version of Trunkline, with a copy of today's shop that imports it. */
export interface Release extends CompiledServer {
  shop: string;
}

const packageOf = ({ main }: CompiledServer): string => dirname(dirname(main));

export async function addShop(server: CompiledServer): Promise<Release> {
  const shop = join(packageOf(server), 'shop');
  // Without its own package.json, the shop finds the package around it.
  await cp(join(packageDirectory, 'examples/shop'), shop, {
    recursive: true,
    filter: (path) => !/shop.(package\.json|node_modules)$/.test(path),
  });
  for (const program of ['customers.mjs', 'thumbnails.mjs']) {
    await cp(join(import.meta.dirname, program), join(shop, program));
  }
  // With three attempts, three deploys would dead-letter a message if each used one.
  const queuesFile = join(shop, 'queues.yaml');
  const queues = await readFile(queuesFile, 'utf8');
  await writeFile(queuesFile, queues.replace(/maxReceiveCount: \d+/, 'maxReceiveCount: 3'));
  return { ...server, shop };
}

/** Builds a released commit, including the entry points that the shop imports. */
export async function buildRelease(commit: string): Promise<Release> {
  const server = await buildCommit(commit);
  const input = {
    'client/index': 'src/client/index.ts',
    'setup/migrate': migrateSourceIn(packageOf(server)),
  };
  await build({
    root: packageOf(server),
    configFile: false,
    logLevel: 'error',
    build: { ssr: true, target: 'node26', emptyOutDir: false, rolldownOptions: { input } },
  });
  return await addShop(server);
}
