import { once } from 'node:events';
import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { useCompiledServer } from '../support/compiled-server.ts';
import { useDatabase } from '../support/database.ts';
import { type Program, startProgram } from '../support/programs.ts';

const database = useDatabase();
const compiled = useCompiledServer();
const until = { timeout: 60_000 };
const encryptionKey = Buffer.alloc(32).toString('base64');

async function fill(queue: string, count: number): Promise<void> {
  await database.pool.query('select trunkline.create_queue($1)', [queue]);
  await database.pool.query(
    `select trunkline.send($1, n || repeat('x', 2000)) from generate_series(1, $2::integer) as n`,
    [queue, count],
  );
}

async function count(queue: string): Promise<number | null> {
  const text = 'select from trunkline.queue_messages where queue_name = $1';
  return (await database.pool.query(text, [queue])).rowCount;
}

/** Runs a command whose output is a file that can grow to `limitKiB`, which ends a write early as a full disk does. */
function onFullDisk(
  words: string,
  limitKiB = 0,
  { main = compiled.command, PORT = '0' } = {},
): Program & { file: string } {
  const directory = mkdtempDisposableSync(join(tmpdir(), 'trunkline-output-'));
  onTestFinished(() => directory.remove());
  const file = join(directory.path, 'output');
  const script = `ulimit -f ${limitKiB}; exec "$0" "$1" ${words} > "$2"`;
  const program = startProgram('bash', ['-c', script, process.execPath, main, file], {
    databaseUrl: database.url,
    environment: { PORT, LOG_LEVEL: 'info' },
  });
  return { ...program, file };
}

/** Runs a command whose readers have gone before it prints anything. */
function withoutReader(words: string, streams: ('stdout' | 'stderr')[] = ['stdout']): Program {
  const program = startProgram(process.execPath, [compiled.command, ...words.split(' ')], {
    databaseUrl: database.url,
    environment: { TRUNKLINE_ENCRYPTION_KEY: encryptionKey },
  });
  for (const stream of streams) {
    program.child[stream]?.destroy();
  }
  return program;
}

async function listen(server: Server): Promise<{ server: Server; port: number }> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { server, port: (server.address() as AddressInfo).port };
}

beforeAll(() => fill('printed', 90));

describe('on a full disk', () => {
  it.each(['export printed', 'sql', 'peek printed --json', '--help'])('%s fails', async (words) => {
    const { ended, output, file } = onFullDisk(words, 1);
    expect(await ended).toBe(1);
    expect(output()).toMatch(/^Could not write all of the output \(EFBIG: .*\n$/m);
    expect(output()).not.toMatch(/exported|\n +at /);
    expect(readFileSync(file).length).toBe(1024);
  });

  it('an export that fits is whole', async () => {
    const { ended, output, file } = onFullDisk('export printed', 1_000);
    expect([await ended, output()]).toEqual([0, 'Messages exported: 90.\n']);
    expect(readFileSync(file, 'utf8').match(/\n/g)).toHaveLength(90);
  });

  it('completion prints its script, and fails if that is cut short', async () => {
    const [whole, cut] = [onFullDisk('completion', 100), onFullDisk('completion')];
    expect([await whole.ended, whole.output(), await cut.ended]).toEqual([0, '', 1]);
    expect(readFileSync(whole.file, 'utf8')).toMatch(/###-end-trunkline-completions-###\s*$/);
  });

  it('a change is finished, and the error says so', async () => {
    await fill('purged', 3);
    const { ended, output } = onFullDisk('purge purged --yes');
    expect(await ended).toBe(1);
    expect(output()).toContain('Any change that the command has made remains.');
    expect(await count('purged')).toBe(0);
  });

  it('push goes on delivering, and stops on a signal', async () => {
    await fill('pushed', 3);
    const { server, port } = await listen(createServer((_request, response) => response.end()));
    onTestFinished(() => server.close().closeAllConnections());
    const { child, ended, output } = onFullDisk(`push pushed --url http://127.0.0.1:${port}/`);
    await expect.poll(() => count('pushed'), until).toBe(0);
    child.kill('SIGTERM');
    expect([await ended, output()]).toEqual([0, '']);
  });

  it('the server goes on, and stops on a signal', async () => {
    const probe = await listen(createServer());
    await once(probe.server.close(), 'close');
    const { child, ended, output } = onFullDisk('', 0, {
      main: compiled.main,
      PORT: `${probe.port}`,
    });
    const url = `http://127.0.0.1:${probe.port}/?Action=ListQueues`;
    await expect.poll(async () => (await fetch(url)).text(), until).toContain('printed');
    child.kill('SIGTERM');
    expect([await ended, output()]).toEqual([0, '']);
  });
});

describe('while the reader of the log is behind', () => {
  it('the server goes on, and writes its last lines before it ends', async () => {
    const probe = await listen(createServer());
    await once(probe.server.close(), 'close');
    const { child, ended, output } = startProgram(process.execPath, [compiled.main], {
      databaseUrl: database.url,
      environment: { PORT: `${probe.port}`, LOG_LEVEL: 'info', TRUNKLINE_REQUEST_LOG: '1' },
    });
    child.stdout?.pause();
    const ask = () =>
      fetch(`http://127.0.0.1:${probe.port}/?Action=GetQueueUrl`)
        .then((response) => response.text())
        .catch(() => 'refused');
    await expect.poll(ask, until).not.toBe('refused');
    for (let asked = 0; asked < 2_000; asked += 20) {
      await Promise.all(Array.from({ length: 20 }, ask));
    }
    child.kill('SIGTERM');
    // The connections to the database are the last thing that the server closes.
    const sessions = `select from pg_stat_activity
      where datname = current_database() and application_name like 'trunkline%' and pid <> pg_backend_pid()`;
    await expect.poll(async () => (await database.pool.query(sessions)).rowCount, until).toBe(0);
    child.stdout?.resume();
    expect(await ended).toBe(0);
    expect(output().match(/"action":"GetQueueUrl"/g)).toHaveLength(2_001);
  });

  it('the lines that wait for it have a limit', async () => {
    const source = new URL('../../src/api/http/log-stream.ts', import.meta.url);
    const script = `import { logStream } from '${source}';
      for (let line = 0; line < 64; line += 1) logStream.write('x'.repeat(2 ** 20));
      process.exit(Math.floor(process.stdout.writableLength / 2 ** 20));`;
    const { child } = startProgram(process.execPath, ['--input-type=module', '--eval', script]);
    child.stdout?.pause();
    const [pendingMiB] = await once(child, 'exit');
    expect(pendingMiB).toBe(16);
  });
});

describe('once the reader has gone', () => {
  it.each([
    'export printed',
    'peek printed --count 90 --json',
    'queues --watch',
    'console --port=0',
  ])('%s ends quietly', async (words) => {
    const { ended, output } = withoutReader(words);
    expect([await ended, output()]).toEqual([0, '']);
  });

  it('a change is finished, although its remarks are lost too', async () => {
    await database.pool.query(`select trunkline.create_queue('imported')`);
    const { child, ended } = startProgram(
      process.execPath,
      [compiled.command, 'import', 'imported'],
      { databaseUrl: database.url, hasInput: true },
    );
    child.stdout?.destroy();
    child.stderr?.destroy();
    // The case of this attribute's name draws a warning before the first batch is sent.
    const MessageAttributes = { 'trunkline.priority': { DataType: 'Number', StringValue: '1' } };
    child.stdin?.end(`${JSON.stringify({ MessageBody: 'x', MessageAttributes })}\n`.repeat(700));
    expect(await ended).toBe(0);
    expect(await count('imported')).toBe(700);
  });

  it('a command that fails still fails', async () => {
    expect(await withoutReader('peek missing', ['stdout', 'stderr']).ended).toBe(1);
  });

  it('a key whose secret is lost is a failure', async () => {
    const { ended, output } = withoutReader('keys create ann');
    expect(await ended).toBe(1);
    expect(output()).toMatch(
      /^The access key \w+ was created, but its secret could not be written/,
    );
  });
});
