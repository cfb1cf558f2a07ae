import { join } from 'node:path';
import { defineConfig, type UserConfig } from 'vite';

/**
 * Bundles the code of both packages with their dependencies, which as thousands of files are slow to install and to
 * load. The external ones are those whose objects an application shares with Trunkline, or instruments.
 */
const ssr = { noExternal: true, external: ['@opentelemetry/api', 'fastify', 'pg'] } as const;

const shared = ['client/index', 'client/opentelemetry', 'setup/migrate', 'testing/index'];

/** Each entry point has the path of its source, and thus of its declarations. */
function entryPoints(...names: string[]): Record<string, string> {
  return Object.fromEntries([...shared, ...names].map((name) => [name, `src/${name}.ts`]));
}

const build = { ssr: true, target: 'node20', emptyOutDir: false, reportCompressedSize: false };

/** `trunkline`, as ES modules. */
const full: UserConfig = {
  publicDir: false,
  ssr,
  build: {
    ...build,
    outDir: 'dist',
    license: { fileName: 'programs/licenses.md' },
    rolldownOptions: {
      input: entryPoints('main', 'cli/main', 'plugin/fastify', 'testing/start', 'config/package'),
      preserveEntrySignatures: 'strict',
      output: {
        entryFileNames: '[name].js',
        chunkFileNames: 'programs/[name].js',
        // In an application's bundle, this fails with our explanation before a dependency fails without one.
        banner: ({ isEntry, name }) =>
          isEntry && name === 'setup/migrate' ? "import '../config/package.js';" : '',
      },
    },
  },
};

/** `trunkline-library`, as CommonJS. `trunkline` includes its folder client/, which has no dependency in it. */
const library: UserConfig = {
  publicDir: false,
  ssr,
  resolve: {
    alias: { './http-server.ts': join(import.meta.dirname, 'src/testing/no-http-server.ts') },
  },
  build: {
    ...build,
    outDir: 'library/dist',
    license: { fileName: 'setup/licenses.md' },
    rolldownOptions: {
      input: entryPoints('testing/commonjs'),
      preserveEntrySignatures: 'strict',
      output: {
        format: 'cjs',
        esModule: true,
        strict: true,
        // Jest cannot run import().
        dynamicImportInCjs: false,
        entryFileNames: '[name].js',
        chunkFileNames: ({ moduleIds }) =>
          moduleIds.every((id) => /^\0|\/src\/(client|sqs)\//.test(id.replaceAll('\\', '/')))
            ? 'client/[name].js'
            : 'setup/[name].js',
      },
    },
  },
};

export default defineConfig(({ mode }) => (mode === 'library' ? library : full));
