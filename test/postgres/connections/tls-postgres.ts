import { chmod, chown, mkdtemp, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Client } from 'pg';
import { generate } from 'selfsigned';
import { afterAll, beforeAll, vi } from 'vitest';
import {
  type EmbeddedPostgres,
  startEmbeddedPostgres,
} from '../../../src/server/embedded/index.ts';
import { onlyItem } from '../../support/values.ts';

export interface TlsPostgres {
  port: string;
  /** Holds the socket, ca.pem, other-ca.pem, client.crt and client.key. */
  directory: string;
}

/** Each role is named for how it may log in. The password is `hunter2`. */
const accessRules = `
local     all all       scram-sha-256
hostssl   all tls       all scram-sha-256
hostnossl all plain     all scram-sha-256
host      all either    all scram-sha-256
hostssl   all cleartext all password
hostssl   all trusted   all trust
hostssl   all certified all cert
`;

type Certificate = Awaited<ReturnType<typeof generate>>;

function issue(name: string, authority?: Certificate): Promise<Certificate> {
  return generate([{ name: 'commonName', value: name }], {
    keyType: 'ec',
    algorithm: 'sha256',
    extensions: [
      { name: 'basicConstraints', cA: authority === undefined },
      { name: 'subjectAltName', altNames: [{ type: 2, value: name }] },
    ],
    ...(authority && { ca: { key: authority.private, cert: authority.cert } }),
  });
}

/** Runs a PostgreSQL whose certificate is from a private authority, and names `localhost` but not 127.0.0.1. */
export function useTlsPostgres(): TlsPostgres {
  const server: TlsPostgres = { port: '', directory: '' };
  let postgres: EmbeddedPostgres | undefined;

  beforeAll(async () => {
    const directory = await mkdtemp(join(tmpdir(), 'trunkline-tls-'));
    server.directory = directory;
    // Under root, PostgreSQL runs as another user.
    await chmod(directory, 0o1777);
    postgres = await startEmbeddedPostgres({
      dataDirectory: join(directory, 'data'),
      log: () => {},
      settings: { fsync: 'off', unix_socket_directories: directory },
    });
    server.port = new URL(postgres.connectionString).port;
    const admin = new Client({ connectionString: postgres.connectionString });
    await admin.connect();
    const { hba_file: rulesFile } = onlyItem((await admin.query('show hba_file')).rows);
    await writeFile(rulesFile, accessRules);

    const authority = await issue('authority');
    const client = await issue('certified', authority);
    await writeFile(join(directory, 'ca.pem'), authority.cert);
    await writeFile(join(directory, 'other-ca.pem'), (await issue('other')).cert);
    await writeFile(join(directory, 'client.crt'), client.cert);
    await writeFile(join(directory, 'client.key'), client.private, { mode: 0o600 });
    const own = await issue('localhost', authority);
    const { uid, gid } = await stat(rulesFile);
    const files = { 'server.crt': own.cert, 'server.key': own.private, 'ca.pem': authority.cert };
    for (const [name, content] of Object.entries(files)) {
      await writeFile(join(dirname(rulesFile), name), content, { mode: 0o600 });
      await chown(join(dirname(rulesFile), name), uid, gid);
    }

    for (const role of ['tls', 'plain', 'either', 'cleartext', 'trusted', 'certified']) {
      await admin.query(`create role ${role} login superuser password 'hunter2'`);
    }
    await admin.query('alter system set ssl = on');
    await admin.query(`alter system set ssl_ca_file = 'ca.pem'`);
    await admin.query('select pg_reload_conf()');
    await vi.waitUntil(async () => (await admin.query('show ssl')).rows[0].ssl === 'on', 60_000);
    await admin.end();
  }, 120_000);

  afterAll(async () => {
    await postgres?.stop();
    await rm(server.directory, { recursive: true, force: true });
  });
  return server;
}
