import type { FastifyRequest } from 'fastify';
import type { WireResponse } from '../protocol/codec.ts';
import { header } from './request-parts.ts';

/** Whether a person opened the address in a browser, who could do nothing with AWS's answer. */
export function isFromBrowser(request: FastifyRequest): boolean {
  return request.method === 'GET' && (header(request, 'accept') ?? '').includes('text/html');
}

/**
 * Whether a page of another site made a browser send this. Such a page cannot read the answer. But where requests need
 * no signature, it could purge the queues of whoever looks at it.
 */
export function isCrossSite(request: FastifyRequest): boolean {
  const site = header(request, 'sec-fetch-site');
  if (site !== undefined) {
    return site === 'cross-site' || site === 'same-site';
  }
  const origin = header(request, 'origin');
  return origin !== undefined && origin !== `${request.protocol}://${request.host}`;
}

export function introduction(isEndpoint: boolean): WireResponse {
  return {
    // On other paths the status is that of AWS's answer to a request without an action.
    status: isEndpoint ? 200 : 404,
    headers: {
      'content-type': 'text/plain; charset=utf-8',
      'x-content-type-options': 'nosniff',
    },
    // The admin port is private, so its address is left out.
    body: 'Trunkline: Amazon SQS on PostgreSQL. This is the endpoint for AWS SDKs and the AWS CLI. The web console, if enabled, has a separate address, which the server prints at startup. To get started, see README.md in the Trunkline repository.\n',
  };
}
