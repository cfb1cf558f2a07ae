import { execFile, execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { appendFile, chmod, chown, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Client, type QueryResultRow } from 'pg';
import { afterAll, beforeAll, onTestFinished } from 'vitest';
import { chooseAccount } from '../../src/server/embedded/data-directory.ts';
import { runProgram, spawnOptions } from '../../src/server/embedded/run-program.ts';
import { freePort } from '../support/pgbouncer-process.ts';

/** The directory of a PostgreSQL's programs, if that has Citus. */
export const citusBin: string = process.env.CITUS_BIN ?? '';

async function run(program: string, ...words: string[]): Promise<void> {
  const options = spawnOptions(await chooseAccount());
  const { hasSucceeded, output } = await runProgram(join(citusBin, program), words, options);
  if (!hasSucceeded) {
    throw new Error(`${program} ${words.join(' ')} failed: ${output}`);
  }
}

/** Every role has this password. */
const password = 'secret';

/** A PostgreSQL on loopback that has loaded Citus, and asks every connection for a password. */
export class CitusNode {
  port = 0;
  #directory = '';

  url(database: string, role = 'postgres'): string {
    return `postgresql://${role}:${password}@127.0.0.1:${this.port}/${database}`;
  }

  async create(): Promise<void> {
    this.#directory = await mkdtemp(join(tmpdir(), 'trunkline-test-'));
    const account = await chooseAccount();
    if (account !== undefined) {
      await chown(this.#directory, account.uid, account.gid);
    }
    await run('initdb', '-D', this.#directory, '-Upostgres', '-Atrust', '-EUTF8', '--no-sync');
    this.port = await freePort();
    await appendFile(
      join(this.#directory, 'postgresql.conf'),
      `shared_preload_libraries = 'citus'
      listen_addresses = '127.0.0.1'
      port = ${this.port}
      unix_socket_directories = ''
      fsync = off
      wal_level = logical
      max_worker_processes = 32
      citus.local_hostname = '127.0.0.1'
      citus.node_conninfo = 'sslmode=disable'
      citus.shard_count = 4
      citus.enable_statistics_collection = off\n`,
    );
    await this.start();
    await query(
      this.url('postgres'),
      `alter role postgres password '${password}'`,
      `create role owner login createrole password '${password}'`,
      `create role application login password '${password}'`,
    );
    await writeFile(
      join(this.#directory, 'pg_hba.conf'),
      'host all,replication all 127.0.0.1/32 scram-sha-256\n',
    );
    await query(this.url('postgres'), 'select pg_reload_conf()');
  }

  /** Starts a copy on another port, which is a standby or like a promoted one whose former primary keeps running. */
  async clone({ isStandby = false } = {}): Promise<CitusNode> {
    const copy = new CitusNode();
    copy.#directory = `${this.#directory}-copy`;
    copy.port = await freePort();
    await this.crash();
    await promisify(execFile)('cp', ['-a', this.#directory, copy.#directory]);
    await appendFile(join(copy.#directory, 'postgresql.conf'), `port = ${copy.port}\n`);
    if (isStandby) {
      await writeFile(join(copy.#directory, 'standby.signal'), '');
      await chmod(join(copy.#directory, 'standby.signal'), 0o666);
      await appendFile(
        join(copy.#directory, 'postgresql.conf'),
        `primary_conninfo = '${this.url('postgres')}'\n`,
      );
    }
    await Promise.all([this.start(), copy.start()]);
    return copy;
  }

  async start(): Promise<void> {
    await run('pg_ctl', 'start', '-D', this.#directory, '-l', join(this.#directory, 'log'));
  }

  /** Ends every process at once, as a crash does. */
  async crash(): Promise<void> {
    await run('pg_ctl', 'stop', '-D', this.#directory, '--mode=immediate');
  }

  /** Leaves the connections open and unanswered, as a lost machine does. Returns a function that ends this. */
  async freeze(): Promise<() => void> {
    const postmaster = Number.parseInt(
      await readFile(join(this.#directory, 'postmaster.pid'), 'utf8'),
      10,
    );
    const signal = (name: NodeJS.Signals): void => {
      process.kill(postmaster, name);
      execFileSync('pkill', ['--signal', name, '--parent', String(postmaster)]);
    };
    signal('SIGSTOP');
    return () => signal('SIGCONT');
  }

  async remove(): Promise<void> {
    if (this.#directory !== '') {
      // A node that was replaced has crashed already.
      const isRunning = existsSync(join(this.#directory, 'postmaster.pid'));
      await (isRunning ? this.crash() : Promise.resolve()).finally(() =>
        rm(this.#directory, { recursive: true, force: true }),
      );
    }
  }
}

async function connect(url: string): Promise<Client> {
  // A crash makes the client emit an error.
  const client = new Client(url).on('error', () => {});
  await client.connect();
  return client;
}

/** Opens a session that is closed after the test. */
export async function openSession(url: string): Promise<Client> {
  const client = await connect(url);
  onTestFinished(() => client.end());
  return client;
}

/** Runs statements in a new session, each in its own transaction, and returns the rows of the last. */
export async function query(url: string, ...statements: string[]): Promise<QueryResultRow[]> {
  const client = await connect(url);
  try {
    let rows: QueryResultRow[] = [];
    for (const statement of statements) {
      ({ rows } = await client.query(statement));
    }
    return rows;
  } finally {
    await client.end();
  }
}

export async function count(url: string, from: string): Promise<number> {
  return (await query(url, `select 1 from ${from}`)).length;
}

/** Returns the statement with which a node learns to connect to the others as a role. */
export function storePassword(role: string): string {
  return `insert into pg_dist_authinfo values (0, '${role}', 'password=${password}')`;
}

export interface Cluster {
  coordinator: CitusNode;
  workers: [CitusNode, CitusNode];
  /** Creates a database on each node, which belongs to the role `owner`. */
  createDatabase(name: string): Promise<void>;
  /** Gives a database Citus, and registers the coordinator and the workers, by default both. */
  addCitus(name: string, workers?: CitusNode[]): Promise<void>;
}

/** Starts a coordinator and two workers, with the ordinary roles `owner` and `application`. */
export function useCluster(): Cluster {
  const coordinator = new CitusNode();
  const workers: Cluster['workers'] = [new CitusNode(), new CitusNode()];
  const nodes = [coordinator, ...workers];

  beforeAll(async () => {
    for (const node of nodes) {
      await node.create();
    }
  });
  afterAll(() => Promise.all(nodes.map((node) => node.remove())));

  return {
    coordinator,
    workers,
    async createDatabase(name) {
      for (const node of nodes) {
        await query(node.url('postgres'), `create database ${name} owner owner`);
      }
    },
    async addCitus(name, added = workers) {
      for (const node of nodes) {
        await query(
          node.url(name),
          'create extension citus',
          ...['postgres', 'owner', 'application'].map(storePassword),
        );
      }
      await query(
        coordinator.url(name),
        `select citus_set_coordinator_host('127.0.0.1', ${coordinator.port})`,
        ...added.map(({ port }) => `select citus_add_node('127.0.0.1', ${port})`),
      );
    },
  };
}
