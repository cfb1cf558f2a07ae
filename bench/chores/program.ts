import { pathToFileURL } from 'node:url';
import { Client } from 'pg';
import { backendPid } from '../harness/postgres.ts';
import { endedProcessorSeconds, precisePostgresSeconds } from '../harness/processor-time.ts';
import type { Chore } from './cases.ts';
import { runNode } from './run-node.ts';

/** A process that measures one chore of one library, and prints its cost. */

export interface Cost {
  clockMs: number;
  /** CPU times are null where the system does not tell. */
  nodeMs: number | null;
  postgresMs: number | null;
}

export interface Setup {
  /** A name that no queue has yet. */
  name: string;
  size: number;
  /** One for each of `size` jobs. */
  payloads: object[];
  /** Updates the statistics of all tables. */
  analyze(): Promise<unknown>;
  /** Runs a module's text in a new process, in a directory from which it can import its library. */
  evaluate(text: string, directory: string): Promise<string>;
  /** Fails unless the work was done. */
  check(actual: number | undefined, expected: number): void;
  closeAfter(close: () => Promise<unknown>): void;
}

/** Each function prepares a chore, and returns the part that is measured. */
export type Chores = Partial<Record<Chore, (setup: Setup) => Promise<() => Promise<unknown>>>>;

export interface ChoresModule {
  open(client: Client, url: string): Promise<Chores>;
}

const [modulePath = '', chore = '', wanted = ''] = process.argv.slice(2);
const url = process.env['DATABASE_URL'] ?? '';
const client = new Client(url);
await client.connect();
const ownPid = await backendPid(client);
const { open }: ChoresModule = await import(pathToFileURL(modulePath).href);
const prepare = (await open(client, url))[chore as Chore];

/** Includes the processes that this one has run. */
function nodeSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6 + (endedProcessorSeconds(process.pid) ?? Number.NaN);
}

function postgresSeconds(): number {
  return precisePostgresSeconds(client.database ?? '', [ownPid]) ?? Number.NaN;
}

async function measure(name: string, size: number): Promise<Cost> {
  if (prepare === undefined) {
    throw new Error(`${modulePath} has no chore ${chore}.`);
  }
  const closers: (() => Promise<unknown>)[] = [];
  const work = await prepare({
    name,
    size,
    payloads: Array.from({ length: size }, (_, id) => ({ id, note: 'abc '.repeat(id % 160) })),
    analyze: () => client.query('analyze'),
    evaluate: (text, cwd) => runNode(['--input-type=module', '--eval', text], url, { cwd }),
    check(actual, expected) {
      if (actual !== expected) {
        throw new Error(`${chore} counted ${actual} instead of ${expected}.`);
      }
    },
    closeAfter: (close) => closers.push(close),
  });
  const [postgresBefore, nodeBefore] = [postgresSeconds(), nodeSeconds()];
  const startedAtMs = performance.now();
  await work();
  const clockMs = performance.now() - startedAtMs;
  const nodeMs = (nodeSeconds() - nodeBefore) * 1_000;
  const postgresMs = (postgresSeconds() - postgresBefore) * 1_000;
  for (const close of closers) {
    await close();
  }
  return { clockMs, nodeMs, postgresMs };
}

await measure('warm', Math.min(Number(wanted), 5));
process.stdout.write(JSON.stringify(await measure('chore', Number(wanted))), () => process.exit());
