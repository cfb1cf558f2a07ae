import type { FastifyRequest } from 'fastify';
import { SqsError } from '../../sqs/errors.ts';
import { resultOrError } from '../operations/batch.ts';
import { operations } from '../operations/registry.ts';
import type { Service } from '../operations/service.ts';
import { decodeJsonRequest, writeJsonError } from '../protocol/aws-json.ts';
import {
  decodeQueryRequest,
  queryFormat,
  readParameters,
  requireUtf8Messages,
  writeQueryError,
} from '../protocol/aws-query.ts';
import type { Protocol } from '../protocol/codec.ts';
import { header, splitUrl } from './request-parts.ts';

const formType = 'application/x-www-form-urlencoded';

export interface RequestProtocol extends Protocol {
  /** Undefined for SQS. */
  service?: Service | undefined;
  isXml: boolean;
}

/** Returns the protocol of a request, and the service that it is for. Never throws. */
export function protocolOf(request: FastifyRequest, services: readonly Service[]): RequestProtocol {
  if (isJson(request)) {
    return {
      isXml: false,
      decode: () => decodeJsonRequest(header(request, 'x-amz-target'), bodyOf(request)),
      writeError: writeJsonError,
    };
  }
  const parameters = resultOrError(() => queryParameters(request));
  const service = serviceOf(
    request,
    parameters instanceof SqsError ? new Map() : parameters,
    services,
  );
  const format = service ? 'xml' : queryFormat(header(request, 'accept'));
  return {
    service,
    isXml: format === 'xml',
    decode() {
      if (parameters instanceof SqsError) {
        throw parameters;
      }
      requireUtf8Messages(parameters, () => [
        Buffer.from(splitUrl(request).query),
        bodyOf(request),
      ]);
      return decodeQueryRequest(parameters, format, request.id, service?.xmlNamespace);
    },
    writeError: (error) => writeQueryError(error, format, request.id, service?.xmlNamespace),
  };
}

/** The action decides. If it is ambiguous, unknown or unreadable, the API version or else the signature does. */
function serviceOf(
  request: FastifyRequest,
  parameters: ReadonlyMap<string, string>,
  services: readonly Service[],
): Service | undefined {
  const action = parameters.get('Action') ?? '';
  const isAddressed = ({ name, version }: Service): boolean =>
    parameters.has('Version')
      ? parameters.get('Version') === version
      : (header(request, 'authorization') ?? '').includes(`/${name}/aws4_request`);
  const candidate = services.find((service) => service.operations.has(action));
  if (operations.has(action)) {
    return candidate && isAddressed(candidate) ? candidate : undefined;
  }
  return candidate ?? services.find(isAddressed);
}

/**
 * A JSON content type decides. Without one, a target header is not enough: some clients of the Query protocol send it
 * too, but their requests name an action.
 */
function isJson(request: FastifyRequest): boolean {
  if (request.method === 'POST' && /^application\/(x-amz-json|json)/.test(contentType(request))) {
    return true;
  }
  return request.headers['x-amz-target'] !== undefined && !namesAction(request);
}

const namedAction = /(?:^|&)Action=[^&]/;

function namesAction(request: FastifyRequest): boolean {
  if (namedAction.test(splitUrl(request).query)) {
    return true;
  }
  if (!mayBeForm(request)) {
    return false;
  }
  if (request.body === undefined) {
    // The body was too large to read. An empty body would be a buffer without bytes.
    return request.method === 'POST' && contentType(request) !== '';
  }
  // curl sends JSON with the content type of a form. In a real form a brace would be escaped.
  const body = bodyOf(request).toString('utf8');
  return namedAction.test(body) && !/^\s*\{/.test(body);
}

function contentType(request: FastifyRequest): string {
  return (request.headers['content-type'] ?? '').toLowerCase();
}

function mayBeForm(request: FastifyRequest): boolean {
  const type = contentType(request);
  return type === '' || type.startsWith(formType);
}

function bodyOf(request: FastifyRequest): Buffer {
  return Buffer.isBuffer(request.body) ? request.body : Buffer.alloc(0);
}

/** Returns the parameters of the query string and of a form body. Those of the body win. */
function queryParameters(request: FastifyRequest): Map<string, string> {
  const parameters = new Map(readParameters(splitUrl(request).query));
  if (mayBeForm(request)) {
    for (const [name, value] of readParameters(bodyOf(request).toString('utf8'))) {
      parameters.set(name, value);
    }
  }
  return parameters;
}
