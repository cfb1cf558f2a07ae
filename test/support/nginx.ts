import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import { checkListenAddress } from '../../src/server/listen-address.ts';
import { prerequisite } from './prerequisites.ts';
import { isRunnable } from './programs.ts';

/** Debian installs it outside the PATH of ordinary users. */
const program = existsSync('/usr/sbin/nginx') ? '/usr/sbin/nginx' : 'nginx';

export const hasNginx: boolean = prerequisite('nginx', isRunnable(program, '-v'));

/** A single process that writes only to its own directory, so that any user can run it. */
function configuration(http: string): string {
  const temporaryPaths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${name};`,
  );
  return `
daemon off;
master_process off;
pid nginx.pid;
events {}
http {
  access_log off;
  ${temporaryPaths.join('\n  ')}
  ${http}
}
`;
}

/**
 * Starts nginx for one test, and returns its port.
 *
 * @param locations the `location` blocks and other directives of its server
 */
export function startNginx(locations: string): Promise<number> {
  return startNginxWith(
    (port) => `server {
    listen 127.0.0.1:${port};
    ${locations}
    location / { return 404; }
  }`,
  );
}

/** Like {@link startNginx}, with the contents of the `http` block for a given port. */
export async function startNginxWith(configure: (port: number) => string): Promise<number> {
  const directory = await mkdtemp(join(tmpdir(), 'trunkline-nginx-'));
  const port = await checkListenAddress('127.0.0.1', 0);
  await writeFile(join(directory, 'nginx.conf'), configuration(configure(port)));
  const child = spawn(program, ['-p', directory, '-c', 'nginx.conf', '-e', 'stderr'], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  let errors = '';
  child.stderr.on('data', (text) => {
    errors += text;
  });
  const closed = once(child, 'close');
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await closed;
    await rm(directory, { recursive: true, force: true });
  });
  // It writes this file once it listens.
  while (!existsSync(join(directory, 'nginx.pid'))) {
    if (child.exitCode !== null) {
      await closed;
      throw new Error(`nginx did not start: ${errors}`);
    }
    await setTimeout(20);
  }
  return port;
}
