import type { IncomingMessage, ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';

/** A request, whichever framework has received it. */
export interface MountedRequest {
  method: string;
  /** The full path, with the query. */
  url: string;
  header(name: string): string | undefined;
  body(): Promise<Readable | Buffer | string | undefined>;
  /** Aborts when the client hangs up. */
  signal: AbortSignal;
}

export interface MountedResponse {
  status: number;
  headers: Record<string, string>;
  body: Readable;
}

/** Never rejects. */
type Respond = (request: MountedRequest) => Promise<MountedResponse>;

/** Express extends the objects of Node.js, and Fastify wraps them in `raw`. */
type NodeRequest = IncomingMessage & { raw?: NodeRequest; originalUrl?: string; body?: unknown };
type NodeResponse = ServerResponse & { raw?: ServerResponse; hijack?(): void };

/** Hono's context wraps a Request in `req.raw`. */
type WebRequest = Request & { req?: { raw: Request; arrayBuffer(): Promise<ArrayBuffer> } };

/** Answers a request in the way that the arguments of its handler call for. */
export async function serve(
  request: unknown,
  response: unknown,
  respond: Respond,
): Promise<Response | undefined> {
  const reply = response as NodeResponse | undefined;
  if (typeof (reply?.raw ?? reply)?.writeHead !== 'function') {
    return await serveWeb(request as WebRequest, respond);
  }
  await serveNode(request as NodeRequest, response as NodeResponse, respond);
  return undefined;
}

async function serveNode(given: NodeRequest, reply: NodeResponse, respond: Respond): Promise<void> {
  const request = given.raw ?? given;
  const response = reply.raw ?? reply;
  const hangUp = new AbortController();
  response.once('close', () => response.writableFinished || hangUp.abort());
  if (response.destroyed) {
    hangUp.abort();
  }
  const { status, headers, body } = await respond({
    method: request.method ?? 'GET',
    // Express removes the mount path from `url`.
    url: request.originalUrl ?? request.url ?? '/',
    header: (name) =>
      (
        request.headers[name] ?? (name === 'host' ? request.headers[':authority'] : undefined)
      )?.toString(),
    body: async () => (request.readableEnded ? unparse(given.body) : request),
    signal: hangUp.signal,
  });
  reply.hijack?.();
  // The application may have responded meanwhile, as with a redirect in `authorize` or after a timeout.
  if (response.headersSent || hangUp.signal.aborted) {
    body.destroy();
    return;
  }
  // This fails if the client hangs up or a download breaks off, and then destroys both streams.
  await pipeline(body, response.writeHead(status, headers)).catch(() => {});
}

/** Restores a body that a parser has read. Its content type is unchanged, so a form cannot pass as JSON. */
function unparse(body: unknown): Buffer | string | undefined {
  return typeof body === 'string' || Buffer.isBuffer(body) ? body : JSON.stringify(body);
}

async function serveWeb(given: WebRequest, respond: Respond): Promise<Response> {
  const request = given.req?.raw ?? given;
  const { host, pathname, search } = new URL(request.url);
  const { status, headers, body } = await respond({
    method: request.method,
    url: pathname + search,
    header: (name) => request.headers.get(name) ?? (name === 'host' ? host : undefined),
    async body() {
      // Hono keeps a body that a middleware has read.
      if (request.bodyUsed) {
        return Buffer.from(await (given.req ?? request).arrayBuffer());
      }
      return request.body === null ? undefined : Readable.from(request.body, { objectMode: false });
    },
    signal: request.signal,
  });
  // A body that nobody reads would keep its file open.
  if (request.signal.aborted || request.method === 'HEAD' || status === 204 || status === 304) {
    body.destroy();
    return new Response(null, { status, headers });
  }
  return new Response(toWebStream(body), { status, headers });
}

/** On Node.js 20, `Readable.toWeb` throws an uncaught exception when a download is canceled. */
function toWebStream(body: Readable): ReadableStream<Buffer> {
  const chunks = body[Symbol.asyncIterator]();
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await chunks.next();
      return done ? controller.close() : controller.enqueue(value);
    },
    cancel: () => void body.destroy(),
  });
}
