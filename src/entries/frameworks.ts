import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import type { FastifyReply } from 'fastify';

/** A request, whichever framework has received it. */
export interface MountedRequest {
  method: string;
  /** The full path, with the query. */
  url: string;
  header(name: string): string | undefined;
  body(): Promise<Readable | Buffer | string | undefined>;
  /** Aborts when the client hangs up. */
  signal: AbortSignal;
  /** The framework's response or reply, unless it expects the handler to return one. */
  response?: unknown;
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
type NodeResponse = (ServerResponse & { raw?: undefined }) | FastifyReply;

/** Hono's context wraps a Request, and collects the headers that middleware sets. */
interface HonoContext {
  req: { raw: Request; arrayBuffer(): Promise<ArrayBuffer> };
  res: Response;
  finalized: boolean;
  header(name: string, value: string): void;
}

/** The headers that protect the console, as opposed to those that describe a body. */
const securityHeader = /^(cache-control|content-security-policy|referrer-policy|cross-origin-|x-)/;

/** Answers a request in the way that the arguments of its handler call for. */
export async function serve(
  request: unknown,
  response: unknown,
  respond: Respond,
): Promise<Response | undefined> {
  const reply = response as NodeResponse | undefined;
  if (typeof (reply?.raw ?? reply)?.writeHead !== 'function') {
    return await serveWeb(request as Request | HonoContext, respond);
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
  const answer = await respond({
    method: request.method ?? 'GET',
    // Express removes the mount path from `url`.
    url: request.originalUrl ?? request.url ?? '/',
    header: (name) =>
      (
        request.headers[name] ?? (name === 'host' ? request.headers[':authority'] : undefined)
      )?.toString(),
    body: async () => (request.readableEnded ? unparse(given.body) : request),
    signal: hangUp.signal,
    response: reply,
  });
  // Fastify writes a redirect from `authorize` only after its `onSend` hooks.
  if (reply.raw !== undefined && reply.statusCode >= 300 && reply.hasHeader('location')) {
    await reply;
  }
  // The application may have responded meanwhile, as with a redirect in `authorize` or after a timeout.
  if (response.headersSent || hangUp.signal.aborted) {
    answer.body.destroy();
    if (reply.raw !== undefined) {
      reply.hijack();
    }
    return;
  }
  const { status, body } = answer;
  const headers = keepVary(answer.headers, reply.getHeader('vary'));
  if (reply.raw !== undefined) {
    await sendWithFastify(reply, { status, headers, body });
    return;
  }
  // This fails if the client hangs up or a download breaks off, and then destroys both streams.
  await pipeline(body, reply.writeHead(status, headers)).catch(() => {});
}

/** Cookie and session plugins write their headers in `onSend` hooks, which only `reply.send` runs. */
async function sendWithFastify(
  reply: FastifyReply,
  { status, headers, body }: MountedResponse,
): Promise<void> {
  const { raw } = reply;
  // Such a hook might also replace the security headers, so they are set again at the last moment.
  const enforced = Object.entries(headers).filter(([name]) => securityHeader.test(name));
  const writeHead = raw.writeHead.bind(raw);
  raw.writeHead = ((code: number, given?: OutgoingHttpHeaders) =>
    writeHead(code, { ...given, ...Object.fromEntries(enforced) })) as typeof raw.writeHead;
  // Fastify listens to the body only after the hooks, and never if one of them fails or replaces it.
  body.on('error', () => {});
  raw.once('close', () => body.destroy());
  // Hooks that read JSON expect a string, as from any other route. Reading it fails only if the client has hung up.
  const isJson = /^application\/json(;|$)/.test(headers['content-type'] ?? '');
  const payload = isJson ? await text(body).catch(() => '{}') : body;
  reply.code(status).headers(headers);
  // If the handler returned before the response ends, Fastify would send a second one.
  await reply.send(hasBody(status) ? payload : undefined);
}

/** The console's headers replace the application's, except that both may name what a response depends on. */
function keepVary(headers: Record<string, string>, own: unknown): Record<string, string> {
  return own && headers['vary'] ? { ...headers, vary: `${own}, ${headers['vary']}` } : headers;
}

function hasBody(status: number): boolean {
  return status !== 204 && status !== 304;
}

/** Restores a body that a parser has read. Its content type is unchanged, so a form cannot pass as JSON. */
function unparse(body: unknown): Buffer | string | undefined {
  return typeof body === 'string' || Buffer.isBuffer(body) ? body : JSON.stringify(body);
}

async function serveWeb(given: Request | HonoContext, respond: Respond): Promise<Response> {
  const context = (given as HonoContext).req?.raw ? (given as HonoContext) : undefined;
  const request = context?.req.raw ?? (given as Request);
  const { host, pathname, search } = new URL(request.url);
  const { status, headers, body } = await respond({
    method: request.method,
    url: pathname + search,
    header: (name) => request.headers.get(name) ?? (name === 'host' ? host : undefined),
    async body() {
      // Hono keeps a body that a middleware has read.
      if (request.bodyUsed) {
        return Buffer.from(await (context?.req ?? request).arrayBuffer());
      }
      return request.body === null ? undefined : Readable.from(request.body, { objectMode: false });
    },
    signal: request.signal,
  });
  // The application has responded meanwhile, as with a redirect in `authorize`.
  if (context?.finalized) {
    body.destroy();
    return context.res;
  }
  const init = { status, headers: context ? mergeHeaders(context, headers) : headers };
  // A body that nobody reads would keep its file open.
  if (request.signal.aborted || request.method === 'HEAD' || !hasBody(status)) {
    body.destroy();
    return new Response(null, init);
  }
  return new Response(Readable.toWeb(body), init);
}

/** Merges them in the context, because Hono lets the context's headers replace those of a handler's response. */
function mergeHeaders(context: HonoContext, headers: Record<string, string>): Headers {
  for (const [name, value] of Object.entries(keepVary(headers, context.res.headers.get('vary')))) {
    context.header(name, value);
  }
  return context.res.headers;
}
