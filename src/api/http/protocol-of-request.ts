import type { FastifyRequest } from 'fastify';
import { decodeJsonRequest, writeJsonError } from '../protocol/aws-json.ts';
import {
  decodeQueryRequest,
  queryFormat,
  readParameters,
  writeQueryError,
} from '../protocol/aws-query.ts';
import type { Protocol } from '../protocol/codec.ts';
import { header, splitUrl } from './request-parts.ts';

const formType = 'application/x-www-form-urlencoded';

/** Returns the protocol that a request speaks. */
export function protocolOf(request: FastifyRequest): Protocol {
  if (isJson(request)) {
    return {
      decode: () => decodeJsonRequest(header(request, 'x-amz-target'), bodyOf(request)),
      writeError: writeJsonError,
    };
  }
  const format = queryFormat(header(request, 'accept'));
  return {
    decode: () => decodeQueryRequest(queryParameters(request), format, request.id),
    writeError: (error) => writeQueryError(error, format, request.id),
  };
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
