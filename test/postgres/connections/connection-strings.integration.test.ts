import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmod, writeFile } from 'node:fs/promises';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { withDatabase } from '../../../src/postgres/connections/connect.ts';
import { PostgresClient, PostgresPool } from '../../../src/postgres/connections/postgres-client.ts';
import { toClientError } from '../../../src/postgres/statements/sqlstate.ts';
import { prerequisite } from '../../support/prerequisites.ts';
import { isRunnable } from '../../support/programs.ts';
import { useTlsPostgres } from './tls-postgres.ts';

const server = useTlsPostgres();
const hasPsql = prerequisite('psql', isRunnable('psql', '--version'));

beforeEach(() => {
  // Keeps the developer's ~/.postgresql and ~/.pgpass out.
  vi.stubEnv('HOME', server.directory);
});
afterEach(() => {
  vi.unstubAllEnvs();
});

const transportQuery = `select case when ssl then 'TLS' else 'plain' end as transport from pg_stat_ssl where pid = pg_backend_pid()`;

function url(role: string, query = '', host = 'localhost:PORT'): string {
  return `postgresql://${role}:hunter2@${host}/postgres?${query}`;
}

function expand(text: string): string {
  return text.replaceAll('PORT', server.port).replaceAll('DIR', server.directory);
}

/** Connects as a starting server does. Returns the transport, or the error message. */
async function outcomeOf(text: string): Promise<string> {
  const connectionString = expand(text);
  const log = (message: string): never => expect.fail(`It waited instead of failing: ${message}`);
  const pool = new PostgresPool({ connectionString });
  try {
    const { rows } = await withDatabase(
      { connectionString, urlSetting: 'DATABASE_URL', waitMs: 60_000, log },
      () => pool.query(transportQuery),
    );
    return rows[0].transport;
  } catch (error) {
    expect(error).toMatchObject({ name: 'ConnectionError' });
    expect(String(error)).not.toContain('hunter2');
    return String(error);
  } finally {
    await pool.end();
  }
}

function expectPsql(text: string, outcome: string): void {
  if (hasPsql) {
    const { stdout, stderr } = spawnSync('psql', ['-XAtw', '-c', transportQuery, expand(text)], {
      encoding: 'utf8',
    });
    expect(stdout.trim() || 'fails', stderr).toBe(outcome);
  }
}

async function listen(onSocket: (socket: Socket) => void): Promise<string> {
  const listener = createServer((socket) => onSocket(socket.on('error', () => {})));
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void listener.close());
  return `127.0.0.1:${(listener.address() as AddressInfo).port}`;
}

const ca = 'sslrootcert=DIR/ca.pem';
const byAddress = '127.0.0.1:PORT';

describe('As psql does', () => {
  it('takes the password from PGPASSFILE, without a warning', async () => {
    const path = `${server.directory}/passwords`;
    const lines = 'localhost:*:*:plain:wrong\nlocalhost:PORT:postgres:tls:hunter2\n';
    await writeFile(path, expand(lines), { mode: 0o600 });
    vi.stubEnv('PGPASSFILE', path);
    const warn = vi.spyOn(process, 'emitWarning');
    onTestFinished(() => warn.mockRestore());
    const text = url('tls').replace(':hunter2', '');
    expect(await outcomeOf(text)).toBe('TLS');
    expect(warn).not.toHaveBeenCalled();
    expectPsql(text, 'TLS');
  });

  it('prefers passfile to PGPASSFILE and an empty PGPASSWORD, unless others can read it', async () => {
    const path = `${server.directory}/passfile`;
    await writeFile(path, '*:*:*:tls:hunter2\n', { mode: 0o600 });
    vi.stubEnv('PGPASSFILE', `${server.directory}/missing`);
    vi.stubEnv('PGPASSWORD', '');
    const text = url('tls', 'passfile=DIR/passfile').replace(':hunter2', '');
    expect(await outcomeOf(text)).toBe('TLS');
    expectPsql(text, 'TLS');
    await chmod(path, 0o640);
    expect(await outcomeOf(text)).toContain('requires a password');
  });

  it.each([
    [url('tls'), 'TLS'],
    [url('plain'), 'plain'],
    [url('either', 'sslmode=disable'), 'plain'],
    [url('either', `sslmode=prefer&${ca}`), 'TLS'],
    [url('either', `sslmode=require&${ca}`), 'TLS'],
    [url('either', `sslmode=verify-ca&${ca}`), 'TLS'],
    [url('either', `sslmode=verify-full&${ca}&hostaddr=127.0.0.1`), 'TLS'],
    [url('either', 'channel_binding=require'), 'TLS'],
    [url('certified', `${ca}&sslcert=DIR/client.crt&sslkey=DIR/client.key`), 'TLS'],
    [url('tls', 'host=DIR&port=PORT', ''), 'plain'],
    [url('tls', 'host=DIR&sslmode=require', ':PORT'), 'plain'],
    [url('tls', 'host=DIR/missing,localhost&target_session_attrs=read-write'), 'TLS'],
    [`host=localhost port = PORT user=tls password='hunter2' dbname=postgres`, 'TLS'],
  ])('connects to %s', async (text, transport) => {
    expect(await outcomeOf(text)).toBe(transport);
    expectPsql(text, transport);
  });

  it.each([
    [url('tls', 'sslmode=disable'), 'replace sslmode=disable'],
    [url('tls', 'password=wrong'), 'Check the user and password'],
    [url('tls').replace(':hunter2', ''), 'requires a password'],
    [url('stranger'), 'access rules'],
    [url('certified'), 'Add sslcert='],
    [url('plain', `sslmode=require&${ca}`), 'access rules'],
    [url('either', 'sslmode=verify-ca'), 'Add sslrootcert='],
    [url('either', 'sslmode=verify-full'), 'Add sslrootcert='],
    [url('either', 'sslmode=require&sslrootcert=DIR/other-ca.pem'), 'not trusted'],
    [url('either', `sslmode=verify-full&${ca}`, byAddress), 'for another host'],
    [url('either', 'sslmode=verify-full&sslrootcert=DIR/missing'), 'missing cannot be read'],
    [url('certified', `${ca}&sslcert=DIR/client.crt&sslkey=DIR/ca.pem`), 'Check sslcert'],
    [url('either', 'sslmode=disable&channel_binding=require'), 'channel_binding=require'],
    [url('cleartext', 'channel_binding=require'), 'channel_binding=require'],
    [url('trusted', 'channel_binding=require'), 'channel_binding=require'],
    [url('cleartext', 'require_auth=scram-sha-256'), 'require_auth'],
    [url('either', 'options=-c%20nonsense%3D1'), 'the options in'],
  ])('rejects %s, and says "%s"', async (text, advice) => {
    expect(await outcomeOf(text)).toContain(advice);
    expectPsql(text, 'fails');
    expect(await outcomeOf(`${text}&uselibpqcompat=true`)).toContain(advice);
  });

  it('reads PGSSLMODE and PGSSLROOTCERT', async () => {
    vi.stubEnv('PGSSLMODE', 'verify-full');
    expect(await outcomeOf(url('either'))).toContain('not trusted');
    vi.stubEnv('PGSSLROOTCERT', expand('DIR/ca.pem'));
    expect(await outcomeOf(url('either'))).toBe('TLS');
    expectPsql(url('either'), 'TLS');
  });
});

it.each([
  [url('either', 'sslmode=require'), 'TLS'],
  [url('either', 'sslmode=prefer'), 'TLS'],
  [url('plain', 'sslmode=prefer'), 'plain'],
  [url('either', 'sslmode=allow'), 'plain'],
  [url('either', `sslmode=require&${ca}`, byAddress), 'TLS'],
  [url('either', `sslmode=verify-ca&${ca}`, byAddress), 'TLS'],
])(
  'is as lax as psql with %s only after the parameter that it suggests',
  async (text, transport) => {
    expectPsql(text, transport);
    expect(await outcomeOf(text)).toContain('add uselibpqcompat=true');
    expect(await outcomeOf(`${text}&uselibpqcompat=true`)).toBe(transport);
  },
);

it.each([
  ['ssl=true', /not trusted/],
  ['sslrootcert=DIR/other-ca.pem', /not trusted/],
  ['ssl=no-verify', /^TLS$/],
  ['sslmode=no-verify', /^TLS$/],
  [`sslnegotiation=direct&${ca}`, /^TLS$/],
  ['schema=public', /^plain$/],
])("keeps pg's meaning of %s", async (query, outcome) => {
  expect(await outcomeOf(url('either', query))).toMatch(outcome);
});

it('verifies the authority and the host name with sslrootcert=system', async () => {
  const query = 'sslrootcert=system&sslmode=require&uselibpqcompat=true';
  expect(await outcomeOf(url('either', query))).toContain('not trusted');
  vi.stubEnv('SSL_CERT_FILE', expand('DIR/ca.pem'));
  expect(await outcomeOf(url('either', query))).toBe('TLS');
  expect(await outcomeOf(url('either', query, byAddress))).toContain('for another host');
});

it('falls back from a server without TLS only when allowed to', async () => {
  const host = await listen((socket) =>
    socket.once('data', (first) => {
      const isTlsRequest = first.length === 8;
      if (isTlsRequest) {
        socket.write('N');
      } else {
        const upstream = connect(Number(server.port), '127.0.0.1').on('error', () => {});
        upstream.write(first);
        socket.pipe(upstream).pipe(socket);
      }
    }),
  );
  expect(await outcomeOf(url('either', 'sslmode=prefer', host))).toContain('sslmode=disable');
  expect(await outcomeOf(url('either', 'sslmode=prefer&uselibpqcompat=true', host))).toBe('plain');
});

it('sends no password to a server that avoids channel binding', async () => {
  let received = '';
  let closed: Promise<unknown> | undefined;
  const host = await listen((socket) => {
    closed = new Promise((resolve) => socket.on('close', resolve));
    socket.on('data', (data) => {
      received += data;
      socket.end('R\0\0\0\x08\0\0\0\x03'); // AuthenticationCleartextPassword
    });
  });
  await outcomeOf(url('either', 'sslmode=disable&channel_binding=require', host));
  await closed;
  expect(received).toContain('either');
  expect(received).not.toContain('hunter2');
});

it('tries the next host when one hangs up, and ends only once', async () => {
  const broken = await listen((socket) => socket.resume().end());
  const client = new PostgresClient({
    connectionString: expand(url('tls', '', `${broken},localhost:PORT`)),
  });
  const onEnd = vi.fn();
  await client.on('end', onEnd).connect();
  expect(onEnd).not.toHaveBeenCalled();
  await client.end();
  await expect.poll(() => onEnd).toHaveBeenCalledOnce();
});

it.each([
  'sslmode=verify-full',
  'sslrootcert=DIR/missing',
  'host=DIR/missing',
  'target_session_attrs=standby',
])('treats a failure with %s as an outage in a running server', async (query) => {
  const client = new PostgresClient({ connectionString: expand(url('either', query)) });
  const onEnd = vi.fn();
  const error = await client.on('end', onEnd).connect().catch(toClientError);
  expect(error).toMatchObject({ errorName: 'ServiceUnavailable' });
  await client.end();
  await expect.poll(() => onEnd).toHaveBeenCalledOnce();
});
