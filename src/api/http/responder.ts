import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { type Access, AccessWithoutKeys } from '../../access/access.ts';
import type { AccessControl } from '../../access/access-control.ts';
import { anyQueue, budgets, smallBodyBytes } from '../../engine/byte-budget.ts';
import type { Engine } from '../../engine/engine.ts';
import { keyOf } from '../../engine/routing/places.ts';
import type { ReportFailure } from '../../postgres/connections/failure.ts';
import { SqsError } from '../../sqs/errors.ts';
import { addressFromBarePath, addressFromPath } from '../../sqs/queue-address.ts';
import { execute } from '../operations/execute.ts';
import type { RequestContext } from '../operations/operation.ts';
import type { Service } from '../operations/service.ts';
import { unknownOperation } from '../protocol/aws-query.ts';
import type { WireResponse } from '../protocol/codec.ts';
import { AuditLog } from './audit-log.ts';
import {
  findForeignName,
  introduction,
  isCrossSite,
  isFromBrowser,
  mayBeFromPage,
} from './browsers.ts';
import { protocolOf, type RequestProtocol } from './protocol-of-request.ts';
import { RequestContexts } from './request-context.ts';
import { RequestErrors } from './request-errors.ts';
import type { RequestLimiter } from './request-limits.ts';
import { RequestLog } from './request-log.ts';
import { RequestMeter, type RequestObserver } from './request-meter.ts';
import { countedBytesOf, hostOf, splitUrl, unknownRequest } from './request-parts.ts';
import { RequestTraces } from './request-traces.ts';

export interface QueueApiOptions {
  engine: Engine;
  accessControl: AccessControl;
  services: readonly Service[];
  /** The base of queue URLs. Undefined: the host that the client used, and the prefix of the routes. */
  baseUrl: string | undefined;
  reportFailure: ReportFailure;
  limiter?: RequestLimiter | undefined;
  metrics?: RequestObserver | undefined;
  /** The share of the requests that have a line in the log, from 0 to 1; 0 by default. */
  requestLogShare?: number | undefined;
}

/** The actions that change nothing. An application's Fastify also routes HEAD to the API, and discards the body. */
const readingAction = /^(Get|List)/;

export interface Responder {
  respond(request: FastifyRequest, reply: FastifyReply): Promise<void>;
  writeError(error: unknown, reply: FastifyReply, protocol: RequestProtocol): WireResponse;
  /** The queue that each large response counts against. */
  largeResponses: WeakMap<FastifyReply, string>;
}

/** Authenticates, decodes and answers the requests that have reached a route of the API. */
export function createResponder(app: FastifyInstance, options: QueueApiOptions): Responder {
  const { engine, accessControl, services, baseUrl, limiter, requestLogShare = 0 } = options;
  const auditLog = new AuditLog();
  const errors = new RequestErrors(auditLog, options.reportFailure);
  const contexts = new RequestContexts(engine, auditLog);
  const requestLog = requestLogShare > 0 ? new RequestLog(requestLogShare) : undefined;
  const traces = RequestTraces.open();
  const observers = [options.metrics, requestLog, traces].filter((each) => each !== undefined);
  const meter = observers.length > 0 ? new RequestMeter(app, observers) : undefined;
  const base = URL.parse(baseUrl ?? '');
  // A proxy may or may not strip the path of the base URL.
  const basePath = base?.pathname ?? '';
  const mountPath = withoutTrailingSlashes(app.prefix);
  const prefixes = [mountPath, withoutTrailingSlashes(basePath)].filter(Boolean);
  const publicBase = baseUrl && withoutTrailingSlashes(baseUrl);
  const largeResponses = new WeakMap<FastifyReply, string>();

  async function respond(request: FastifyRequest, reply: FastifyReply): Promise<void> {
    const protocol = protocolOf(request, services);
    const bodyBytes = countedBytesOf(request);
    let wireAnswer: WireResponse;
    budgets.uploads.add(anyQueue, bodyBytes);
    try {
      wireAnswer = await answer(request, reply, protocol);
    } catch (error) {
      wireAnswer = writeError(error, reply, protocol);
    } finally {
      budgets.uploads.add(anyQueue, -bodyBytes);
    }
    writeReply(reply, request.id, wireAnswer);
  }

  async function answer(
    request: FastifyRequest,
    reply: FastifyReply,
    protocol: RequestProtocol,
  ): Promise<WireResponse> {
    const access =
      accessControl.withoutSignature ??
      (await accessControl.accessOf(unknownRequest(request), protocol.service?.name));
    return limiter === undefined || access.accessKeyId === undefined
      ? await run(request, reply, protocol, access)
      : await limiter.forAccessKey(request, access.accessKeyId, () =>
          run(request, reply, protocol, access),
        );
  }

  async function run(
    request: FastifyRequest,
    reply: FastifyReply,
    protocol: RequestProtocol,
    access: Access,
  ): Promise<WireResponse> {
    const context = contextOf(request, reply, access);
    meter?.identified(request, context);
    try {
      if (access.accessKeyId === undefined && isCrossSite(request)) {
        throw new SqsError(
          'AccessDenied',
          'Cross-site requests are not allowed. A web page must use a proxy on its own origin.',
        );
      }
      const decoded = protocol.decode();
      if (decoded !== undefined) {
        if (access instanceof AccessWithoutKeys && mayBeFromPage(request)) {
          requireOwnName(request, base?.hostname);
        }
        if (request.method === 'HEAD' && !readingAction.test(decoded.action)) {
          return unknownOperation();
        }
        meter?.named(request, decoded.action, protocol.service);
        context.isXml = protocol.isXml;
        const response = await execute(context, decoded, protocol.service);
        if (response.body.length > smallBodyBytes) {
          largeResponses.set(reply, context.queue ? keyOf(context.queue) : anyQueue);
        }
        return response;
      }
    } catch (error) {
      throw access.conceal(error);
    }
    return isFromBrowser(request)
      ? introduction(splitUrl(request).path.replace(/\/$/, '') === mountPath)
      : unknownOperation();
  }

  function contextOf(request: FastifyRequest, reply: FastifyReply, access: Access): RequestContext {
    const { path } = splitUrl(request);
    return contexts.of(request, reply, access, {
      baseUrl: () => publicBase ?? `${request.protocol}://${hostOf(request)}${mountPath}`,
      pathQueue: addressFromPath(path, access),
      barePathQueue: addressFromBarePath(path, prefixes, access),
      traceHeader: traces?.traceHeaderOf(request),
      onDone: (output) => meter?.done(request, output),
    });
  }

  function writeError(
    error: unknown,
    reply: FastifyReply,
    protocol: RequestProtocol,
  ): WireResponse {
    const { request } = reply;
    const sqsError = errors.toSqsError(error, request);
    const translated = protocol.service?.translateError?.(sqsError);
    meter?.failed(request, translated?.queryCode ?? sqsError.errorName);
    const answer = protocol.writeError(translated ?? sqsError);
    // An application's rate limit may have set the header.
    return sqsError.errorName === 'RequestThrottled' && !reply.hasHeader('retry-after')
      ? { ...answer, headers: { ...answer.headers, 'retry-after': '1' } }
      : answer;
  }

  return { respond, writeError, largeResponses };
}

export function writeReply(
  reply: FastifyReply,
  requestId: string,
  { status, headers, body }: WireResponse,
): void {
  reply
    .status(status)
    .headers(headers)
    .header('x-amzn-requestid', requestId)
    // The body is text already. Without a serializer Fastify adds a charset to the content type.
    .serializer(String)
    .send(body);
}

/** @throws {SqsError} AccessDenied */
function requireOwnName(request: FastifyRequest, baseName: string | undefined): void {
  const name = findForeignName(request, [baseName]);
  if (name !== undefined) {
    throw new SqsError(
      'AccessDenied',
      `Without access keys, a web page or a GET request cannot use the server as ${name}. Use an IP address, put that name in TRUNKLINE_BASE_URL, or create an access key.`,
    );
  }
}

function withoutTrailingSlashes(path: string): string {
  return path.replace(/\/+$/, '');
}
