import { randomUUID } from 'node:crypto';
import { Client } from 'pg';
import { afterAll, beforeAll, expect } from 'vitest';
import type { Finding } from '../../src/admin/doctor/finding.ts';
import { migrate } from '../../src/migrator/migrate.ts';
import { type Release, thisRelease } from '../../src/migrator/release.ts';
import { buildScript } from '../../src/migrator/script/script.ts';
import { runCli } from '../support/command.ts';
import { administrate } from './templates.ts';

/** Creates a role for the tests of a file or a group. Call it before `useTemplate`, whose database must go first. */
export function useRole(attributes = ''): string {
  const name = `trunkline_test_${randomUUID().slice(0, 8)}`;
  beforeAll(async () => void (await administrate(`create role ${name} ${attributes}`)));
  afterAll(() => administrate(`drop role ${name}`));
  return name;
}

/** Creates the logins of a production database, and returns a function that admits them to a copied database. */
export function useTeam() {
  const login = `login password 'secret'`;
  const [owner, administrator] = [useRole(login), useRole(login)];
  const superuser = useRole(`superuser ${login}`);
  return async (url: string) => {
    // An earlier test may have changed the roles.
    await administrate(`revoke ${owner} from ${administrator};
      grant ${owner} to ${administrator};
      grant create on database ${new URL(url).pathname.slice(1)} to ${owner}`);
    const logIn = (name: string) => ({
      name,
      url: Object.assign(new URL(url), { username: name, password: 'secret' }).href,
    });
    return {
      owner: logIn(owner),
      administrator: logIn(administrator),
      superuser: logIn(superuser),
    };
  };
}

let thisScript: string | undefined;

async function scriptOf(release: Release): Promise<string> {
  if (release !== thisRelease) {
    return buildScript(release);
  }
  thisScript ??= await buildScript();
  return thisScript;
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
    await client.query(await scriptOf(release)).finally(() => client.end());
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
