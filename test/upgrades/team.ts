import { Client } from 'pg';
import { expect } from 'vitest';
import type { Finding } from '../../src/admin/doctor/finding.ts';
import { migrate } from '../../src/migrator/migrate.ts';
import { thisRelease } from '../../src/migrator/release.ts';
import { buildScript } from '../../src/migrator/script/script.ts';
import { temporaryRole } from '../sql/access/temporary-role.ts';
import { runCli } from '../support/command.ts';
import type { TestDatabase } from '../support/database.ts';

/** Creates the logins of a production database for one test. Whatever they own is dropped afterwards. */
export async function createTeam({ pool, url }: TestDatabase) {
  async function createLogin(suffix: (name: string) => string) {
    const name = await temporaryRole(pool);
    await pool.query(`alter role ${name} login password 'secret'; ${suffix(name)}`);
    return { name, url: Object.assign(new URL(url), { username: name, password: 'secret' }).href };
  }
  const database = new URL(url).pathname.slice(1);
  const owner = await createLogin((name) => `grant create on database ${database} to ${name}`);
  return {
    owner,
    administrator: await createLogin((name) => `grant ${owner.name} to ${name}`),
    superuser: await createLogin((name) => `alter role ${name} superuser`),
  };
}

/** The ways to install or upgrade the schema. Each returns its warnings. */
export const upgrades = {
  async migrator(url: string, release = thisRelease) {
    const messages: string[] = [];
    await migrate(url, (message) => messages.push(message), { release });
    return messages.filter((message) => message.startsWith('Warning'));
  },
  async script(url: string, release = thisRelease) {
    const messages: string[] = [];
    const client = new Client(url);
    client.on('notice', ({ code, message = '' }) => code === '01000' && messages.push(message));
    await client.connect();
    await client.query(await buildScript(release)).finally(() => client.end());
    return messages;
  },
};

/** Runs `trunkline doctor`, and returns what it objects to about the schema and the roles. */
export async function askDoctor(url: string) {
  const { output, errors } = await runCli(['doctor', '--json'], { DATABASE_URL: url });
  expect(errors).toBe('');
  const findings: Finding[] = JSON.parse(output);
  return findings
    .filter(({ level, about }) => level !== 'ok' && /^(schema|owners|roles|default)/.test(about))
    .map(({ level, text }) => `${level}: ${text}`);
}
