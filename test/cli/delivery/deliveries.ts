import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import http, { type IncomingHttpHeaders, type ServerResponse } from 'node:http';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished } from 'vitest';
import { type NewQueueAttributes, Trunkline } from '../../../src/client/index.ts';
import type { TestCertificate } from '../../support/certificates.ts';
import { useCompiledServer } from '../../support/compiled-server.ts';
import { type TestDatabase, useDatabase } from '../../support/database.ts';
import { type Program, startProgram } from '../../support/programs.ts';

export interface Posted {
  url: string;
  headers: IncomingHttpHeaders;
  body: string;
  atMs: number;
}

export interface Endpoint {
  url: string;
  requests: Posted[];
  /** The most requests that were ever open at once. */
  peak: number;
  close(): Promise<void>;
  reopen(): Promise<void>;
}

/** Starts a server on loopback, which records its requests, for one test. */
export async function startEndpoint(
  respond: (request: Posted, response: ServerResponse) => unknown = (_, response) => response.end(),
  certificate?: TestCertificate,
): Promise<Endpoint> {
  const server: http.Server = certificate
    ? https.createServer({ cert: certificate.cert, key: certificate.private })
    : http.createServer();
  let open = 0;
  server.on('request', async (request, response) => {
    open += 1;
    endpoint.peak = Math.max(endpoint.peak, open);
    response.on('close', () => {
      open -= 1;
    });
    const body = await text(request).catch(() => undefined);
    if (body !== undefined) {
      const { url = '', headers } = request;
      const posted = { url, headers, body, atMs: performance.now() };
      endpoint.requests.push(posted);
      await respond(posted, response);
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const endpoint: Endpoint = {
    url: `${certificate ? 'https' : 'http'}://127.0.0.1:${port}`,
    requests: [],
    peak: 0,
    close: () => new Promise((resolve) => server.close(() => resolve()).closeAllConnections()),
    reopen: async () => void (await once(server.listen(port, '127.0.0.1'), 'listening')),
  };
  onTestFinished(() => endpoint.close());
  return endpoint;
}

/** Keeps the SDK of `relay` from looking for the machine's own credentials. */
const awsEnvironment = {
  AWS_ACCESS_KEY_ID: 'test',
  AWS_SECRET_ACCESS_KEY: 'test',
  AWS_PROFILE: '',
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
  AWS_EC2_METADATA_DISABLED: 'true',
};

export interface Stored {
  body: string;
  receives: number;
  error: string | null;
}

export function numbers(count: number): string[] {
  return Array.from({ length: count }, (_, number) => String(number));
}

export function queuesOf({ pool }: Pick<TestDatabase, 'pool'>) {
  const trunkline = new Trunkline(pool);
  const stored = async (queueName: string): Promise<Stored[]> => {
    const { rows } = await pool.query<Stored>(
      `select body, receive_count as receives, last_error as error
      from trunkline.queue_messages where queue_name = $1 order by body collate "C"`,
      [queueName],
    );
    return rows;
  };
  return {
    trunkline,
    stored,
    emptied: (queueName: string, timeout = 60_000) =>
      expect.poll(async () => (await stored(queueName)).length, { timeout }).toBe(0),
    /** Creates a queue with messages, and its dead-letter queue `dead-<name>`. A FIFO body begins with `<group>:`. */
    async fill(
      queueName: string,
      bodies: readonly string[],
      { maxReceiveCount = 100, ...given }: NewQueueAttributes & { maxReceiveCount?: number } = {},
    ): Promise<void> {
      const isFifo = queueName.endsWith('.fifo');
      const type = isFifo ? { FifoQueue: true } : {};
      await trunkline.createQueue({ queueName: `dead-${queueName}`, attributes: type });
      const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:dead-${queueName}`;
      const RedrivePolicy = { deadLetterTargetArn, maxReceiveCount };
      await trunkline.createQueue({ queueName, attributes: { ...type, ...given, RedrivePolicy } });
      const entries = bodies.map((messageBody) => ({
        messageBody,
        ...(isFifo && {
          messageGroupId: messageBody.split(':')[0],
          messageDeduplicationId: randomUUID(),
        }),
      }));
      if (entries.length > 0) {
        await trunkline.sendMessageBatch({ queueName, entries });
      }
    },
  };
}

/** Returns a database, and a way to start `push` or `relay` on it as a process. */
export function useDeliveries() {
  const database = useDatabase();
  const compiled = useCompiledServer();
  return {
    ...queuesOf(database),
    database,
    start: (words: readonly string[], environment: Record<string, string> = {}): Program =>
      startProgram(process.execPath, [compiled.command, ...words], {
        databaseUrl: database.url,
        environment: { ...awsEnvironment, LOG_LEVEL: 'info', ...environment },
      }),
  };
}
