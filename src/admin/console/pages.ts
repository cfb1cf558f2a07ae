import { existsSync } from 'node:fs';
import { join } from 'node:path';
import files from '@fastify/static';
import type { FastifyInstance } from 'fastify';
import { packageDirectory } from '../../config/package.ts';

/** Where `npm run build` puts the pages. */
const directory = join(packageDirectory, 'dist/pages');

/** Adds the built pages. Their names in assets/ change with their contents, so browsers may keep them for ever. */
export async function addPages(app: FastifyInstance): Promise<void> {
  app.get('', (_request, reply) => reply.redirect('/console/'));
  if (!existsSync(`${directory}/index.html`)) {
    app.get('/*', (_request, reply) =>
      reply
        .status(503)
        .type('text/plain; charset=utf-8')
        .send('The pages of the console are not built. Run `npm run build`, and start again.\n'),
    );
    return;
  }
  await app.register(files, {
    root: directory,
    preCompressed: true,
    setHeaders(response, path) {
      const isHashed = path.startsWith(`${directory}/assets/`);
      response.header(
        'cache-control',
        isHashed ? 'public, max-age=31536000, immutable' : 'no-cache',
      );
    },
  });
  // The pages find out by themselves what an address means. But what is missing in assets/ is gone since an update.
  app.setNotFoundHandler((request, reply) =>
    request.url.startsWith(`${app.prefix}/assets/`)
      ? reply.status(404).type('text/plain; charset=utf-8').send('Not found.\n')
      : reply.sendFile('index.html'),
  );
}
