import type { FastifyInstance, FastifyRequest } from 'fastify';
import { findForeignName, isCrossSite } from '../../../api/http/browsers.ts';
import { header } from '../../../api/http/request-parts.ts';
import type { GivenConfig } from '../../../config/config.ts';
import { isLoopback } from '../../../config/setting-values.ts';
import { SqsError } from '../../../sqs/errors.ts';

const publicOrigin = 'consolePublicOrigin';

/** Gives a mounted console its option `origin`. The server's console has no such option. */
export function setPublicOrigin(app: FastifyInstance, origin: string | undefined): void {
  app.decorate(publicOrigin, origin ?? null);
}

/**
 * Keeps pages of other sites from using the console of whoever looks at them.
 *
 * @throws {SqsError} AccessDenied
 */
export function requireSameSite(request: FastifyRequest): void {
  if (!isCrossSite(request)) {
    return;
  }
  const refusal = 'Cross-site requests are not allowed.';
  // No option overrules the browser's own verdict. It gives none over plain HTTP, except to localhost.
  if (header(request, 'sec-fetch-site') !== undefined) {
    throw new SqsError('AccessDenied', refusal);
  }
  const { server, host } = request;
  const origin = header(request, 'origin');
  const isMounted = server.hasDecorator(publicOrigin);
  const allowed = isMounted ? server.getDecorator<string | null>(publicOrigin) : null;
  if (origin === allowed) {
    return;
  }
  const option = isMounted
    ? ", or set the option origin of createConsole to the console's public origin"
    : '';
  const current = allowed === null ? '' : ` That option is now ${allowed}.`;
  throw new SqsError(
    'AccessDenied',
    `${refusal} The request comes from ${origin}, but the Host header is ${host}. Behind a proxy, pass on the browser's Host header${option}.${current}`,
  );
}

/**
 * For calls that need no access key. A site could let its own name lead to this machine, and its pages would then be of
 * the same site. So the host must be one that is no public name.
 *
 * @throws {SqsError} AccessDenied
 */
export function requireOwnHost(request: FastifyRequest, { admin }: GivenConfig): void {
  const host = request.hostname.replace(/^\[|\]$/g, '');
  const foreignName = findForeignName(request, [admin?.host]);
  // Without an admin port the console is on loopback, where no other name has a reason to lead.
  if (admin === undefined ? !isLoopback(host) : foreignName !== undefined) {
    throw new SqsError(
      'AccessDenied',
      `Without access keys, the console cannot be used as ${foreignName ?? host}. Use an IP address, or create an access key.`,
    );
  }
}
