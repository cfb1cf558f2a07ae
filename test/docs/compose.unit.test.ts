import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { readConfig } from '../../src/config/config.ts';

const composeFile = resolve(import.meta.dirname, '../../docker-compose.yml');

/** The compose file with its variables filled in, as Docker Compose does it. */
async function composeWith(variables: Record<string, string>): Promise<string> {
  const text = await readFile(composeFile, 'utf8');
  return text.replace(
    /\$\{(\w+):-([^}]*)\}/g,
    (_all, name: string, byDefault: string) => variables[name] || byDefault,
  );
}

it.each([
  [{}, '9324'],
  [{ TRUNKLINE_PORT: '' }, '9324'],
  [{ TRUNKLINE_PORT: '9400' }, '9400'],
])(
  'listens in the container with %o on the port that the machine has: %s',
  async (variables, port) => {
    // What the server prints, and the queue URLs in other containers, then lead to it as well.
    const text = await composeWith(variables);
    expect(/^ {6}PORT: (.+)$/m.exec(text)?.[1]).toBe(`"${port}"`);
    expect(/^ {6}- 127\.0\.0\.1:(.+)$/m.exec(text)?.[1]).toBe(`${port}:${port}`);
  },
);

it.each(['', '9401'])(
  'publishes the console on the port that it prints (%j)',
  async (CONSOLE_PORT) => {
    const { environment, ports } = parse(await composeWith({ CONSOLE_PORT })).services.trunkline;
    const { host } = new URL(environment.TRUNKLINE_ADMIN_URL);
    expect(host).toBe(`127.0.0.1:${CONSOLE_PORT || 9325}`);
    expect(ports).toContain(`${host}:${environment.TRUNKLINE_ADMIN_PORT}`);
  },
);

it('gives the server the encryption key, which is optional', async () => {
  async function keysWith(variables: Record<string, string>): Promise<unknown> {
    const { environment } = parse(await composeWith(variables)).services.trunkline;
    return readConfig(environment).access.encryptionKeys;
  }
  const key = Buffer.alloc(32, 'key');
  expect(await keysWith({ TRUNKLINE_ENCRYPTION_KEY: key.toString('base64') })).toEqual([key]);
  expect(await keysWith({})).toBeUndefined();
});
