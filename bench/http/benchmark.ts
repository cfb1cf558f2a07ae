import type { Client } from 'pg';
import type { Benchmark, Run } from '../harness/benchmark.ts';
import type { Program } from '../harness/child-process.ts';
import { Comparison } from '../harness/comparison.ts';
import { runLoad, type Throughput } from '../harness/load.ts';
import type { Peers } from '../harness/peers.ts';
import { openClient } from '../harness/postgres.ts';
import { median } from '../harness/statistics.ts';
import { truncateMessages } from '../harness/truncate-messages.ts';
import { peakMemoryMb, startTrunkline } from '../harness/trunkline-server.ts';
import { rawStatements } from '../sql/raw-statements.ts';
import {
  bareFastify,
  batchedInserts,
  type Contender,
  startContenders,
  trunkline,
} from './contenders.ts';
import { runDrains } from './drains.ts';
import { type AccessKey, SqsConnection } from './sqs-connection.ts';

const rawName = 'raw SQL, no HTTP';
const fifoName = 'FIFO, 1 000 groups';
const standardName = 'standard';
const fifoGroups = 1_000;
const signedName = 'signatures checked';
const unsignedName = 'none checked';
const warmUpSeconds = 1.5;
const accessKey = { accessKeyId: 'BENCHMARKBENCHMARK', secretAccessKey: 'secret-of-the-benchmark' };

/** These have no queues: they only take messages. */
const sendersOnly: readonly string[] = [bareFastify, batchedInserts];

/** Every request over HTTP: one message and ten at a time, with one and with many connections. */
export const http: Benchmark = {
  seconds: 2,
  quickSeconds: 0.1,
  async run(run) {
    const databaseUrl = await run.postgres.createDatabase('http');
    const { contenders, peers } = await startContenders(run, databaseUrl);
    const signedServer = await startTrunkline(databaseUrl, run.closeAtEnd, {
      TRUNKLINE_ROOT_ACCESS_KEY_ID: accessKey.accessKeyId,
      TRUNKLINE_ROOT_SECRET_ACCESS_KEY: accessKey.secretAccessKey,
    });
    // The main server is warmer, which would count against the signatures.
    const unsignedServer = await startTrunkline(databaseUrl, run.closeAtEnd);
    const clients: [Client, Client] = [
      await openClient(databaseUrl, run.closeAtEnd),
      await openClient(databaseUrl, run.closeAtEnd),
    ];
    const bench = new HttpBench(run, { contenders, peers, signedServer, unsignedServer, clients });
    await rawStatements.empty(clients[0]);
    // Many connections come first, because they warm a new server up sooner.
    for (const connectionCount of run.isQuick ? [8] : [32, 1]) {
      await bench.measure(connectionCount);
    }
    bench.requests.leaveOut(peers.failed);
    const [ours] = contenders;
    const memoryMb = ours && (await peakMemoryMb(ours.server));
    return {
      tables: [bench.requests.table(), bench.fifo.table(), bench.signatures.table()],
      comparisons: [bench.requests, bench.fifo, bench.signatures],
      notes: [
        ...peers.notes,
        'Trunkline answers after a durable commit. Servers that keep messages in memory lose them when they end; bare Fastify has none.',
        `Processor time of the load generator per SendMessage: ${Math.round(median(bench.generatorMicroseconds))} µs.`,
        `Most memory of the Trunkline server process: ${memoryMb === undefined ? 'unknown here' : `${Math.round(memoryMb)} MB`}.`,
      ],
    };
  },
};

/** One column of a cell. */
interface Entrant {
  /** The contender that is left out if this fails. */
  contender: string;
  /** Returns messages per second. */
  measure(seconds: number): Promise<number>;
  record(messagesPerSecond: number): void;
}

type Step = (connection: SqsConnection, queueUrl: string) => Promise<number>;

/** A workload with `fill` receives a backlog, whose sends are not timed. */
interface Workload {
  step: Step;
  fill?: Step;
  isFifo?: boolean;
}

const sendOne: Workload = { step: (connection, url) => connection.sendMessage(url) };
const cycle: Workload = { step: (connection, url) => connection.cycle(url) };
const sendTen: Workload = { step: (connection, url) => connection.sendBatch(url) };
const drainTen: Workload = { step: (connection, url) => connection.drain(url), fill: sendTen.step };

let deduplicationId = 0;
const sendTenToFifo: Workload = {
  step: (connection, url) => connection.sendFifoBatch(url, fifoGroups, () => ++deduplicationId),
  isFifo: true,
};
const drainTenOfFifo: Workload = { ...drainTen, fill: sendTenToFifo.step, isFifo: true };

interface Servers {
  contenders: readonly Contender[];
  peers: Peers;
  signedServer: Program;
  unsignedServer: Program;
  clients: readonly [Client, Client];
}

class HttpBench {
  readonly requests: Comparison;
  readonly fifo = new Comparison('Trunkline, messages/s over HTTP', fifoName, [standardName]);
  readonly signatures = new Comparison('Trunkline, messages/s over HTTP', signedName, [
    unsignedName,
  ]);
  readonly generatorMicroseconds: number[] = [];
  readonly #run: Run;
  readonly #servers: Servers;

  constructor(run: Run, servers: Servers) {
    this.#run = run;
    this.#servers = servers;
    const others = servers.contenders.map(({ name }) => name).filter((name) => name !== trunkline);
    this.requests = new Comparison('Messages/s over HTTP', trunkline, [...others, rawName]);
  }

  async measure(connectionCount: number): Promise<void> {
    const { contenders, signedServer, unsignedServer } = this.#servers;
    const ours = contenders[0] as Contender;
    const queues = contenders.filter(({ name }) => !sendersOnly.includes(name));
    const cell = (task: string): string => `${task}, ${connectionCount} connections`;
    const enter = (
      contender: Contender,
      workload: Workload,
      record: Entrant['record'],
      key?: AccessKey,
    ): Entrant => ({
      contender: contender.name,
      measure: (seconds) => this.#load(contender, workload, { connectionCount, seconds, key }),
      record,
    });
    const inRequests = (task: string, workload: Workload, some: readonly Contender[]): Entrant[] =>
      some.map((each) =>
        enter(each, workload, (rate) => this.requests.record(cell(task), each.name, rate)),
      );

    await this.#compete(cell('SendMessage'), inRequests('SendMessage', sendOne, contenders));
    // Both servers get signed requests, as AWS SDKs send them to any server, so the difference is the check alone.
    await this.#compete(
      cell('Signatures'),
      Object.entries({ [unsignedName]: unsignedServer, [signedName]: signedServer }).map(
        ([column, server]) =>
          enter(
            { ...ours, server },
            sendOne,
            (rate) => this.signatures.record(cell('SendMessage'), column, rate),
            accessKey,
          ),
      ),
    );
    const cycleTask = 'Send, receive, delete one';
    await this.#compete(cell(cycleTask), inRequests(cycleTask, cycle, queues));
    for (const [task, workload, fifoWorkload, some] of [
      ['SendMessageBatch(10)', sendTen, sendTenToFifo, contenders],
      ['ReceiveMessage(10) + DeleteMessageBatch(10)', drainTen, drainTenOfFifo, queues],
    ] as const) {
      await this.#compete(cell(task), [
        enter(ours, workload, (rate) => {
          this.requests.record(cell(task), trunkline, rate);
          this.fifo.record(cell(task), standardName, rate);
        }),
        ...inRequests(task, workload, some.slice(1)),
        enter(ours, fifoWorkload, (rate) => this.fifo.record(cell(task), fifoName, rate)),
        {
          contender: trunkline,
          measure: (seconds) => this.#loadRaw(workload, connectionCount, seconds),
          record: (rate) => this.requests.record(cell(task), rawName, rate),
        },
      ]);
    }
  }

  /** A cell's rounds follow its warm-up without a gap, because V8 drops the optimized code of an idle server. */
  async #compete(title: string, entrants: readonly Entrant[]): Promise<void> {
    const { rounds, seconds, isQuick, progress } = this.#run;
    for (let round = 0; round <= rounds; round += 1) {
      progress(`${title}: ${round === 0 ? 'warming up' : `round ${round} of ${rounds}`}`);
      for (const { contender, measure, record } of entrants) {
        await this.#servers.peers.attempt(contender, async () => {
          if (round === 0) {
            await measure(isQuick ? seconds : warmUpSeconds);
          } else {
            record(await measure(seconds));
          }
        });
      }
    }
  }

  async #load(
    { name, server }: Contender,
    workload: Workload,
    {
      connectionCount,
      seconds,
      key,
    }: { connectionCount: number; seconds: number; key: AccessKey | undefined },
  ): Promise<number> {
    const { step, fill, isFifo = false } = workload;
    const connections = Array.from(
      { length: connectionCount },
      () => new SqsConnection(server.url, key),
    );
    const owner = sendersOnly.includes(name) ? undefined : connections[0];
    // All rounds use the same queue, because a new one has no in-flight sample and so makes receives slower.
    const queueName = isFifo ? 'bench.fifo' : 'bench';
    const url = (await owner?.createQueue(queueName, isFifo ? { FifoQueue: 'true' } : {})) ?? '';
    const result: Partial<Throughput> & Pick<Throughput, 'messagesPerSecond'> = await (fill
      ? runDrains(
          { ...this.#run, seconds: Math.min(seconds, this.#run.seconds) },
          { connections, fill: (each) => fill(each, url), drain: (each) => step(each, url) },
        )
      : runLoad({ connections, seconds, step: (each) => step(each, url) }));
    if (name === trunkline && workload === sendOne && key === undefined) {
      this.generatorMicroseconds.push(result.generatorMicroseconds ?? Number.NaN);
    }
    // A truncation makes PostgreSQL plan its statements again, so it follows only the rounds that leave a backlog.
    if (fill === undefined && workload !== cycle) {
      const [client] = this.#servers.clients;
      if (name === trunkline) {
        await truncateMessages(client);
      } else if (name === batchedInserts) {
        await client.query('truncate batched_inserts');
      } else {
        await owner?.purgeQueue(url);
      }
    }
    for (const connection of connections) {
      connection.close();
    }
    return result.messagesPerSecond;
  }

  /** The same batches of ten without HTTP and without a queue's logic, on as many connections as pay. */
  async #loadRaw(workload: Workload, connectionCount: number, seconds: number): Promise<number> {
    const { clients } = this.#servers;
    const connections = clients.slice(0, connectionCount);
    const send = (connection: Client) => rawStatements.send(connection, 10);
    const drain = (connection: Client) => rawStatements.drain(connection, 10);
    const { messagesPerSecond } = await (workload.fill
      ? runDrains(this.#run, { connections, fill: send, drain })
      : runLoad({ connections, seconds, step: send }));
    await rawStatements.empty(clients[0]);
    return messagesPerSecond;
  }
}
