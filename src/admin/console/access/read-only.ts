import type { FastifyRequest } from 'fastify';
import type { Access } from '../../../access/access.ts';
import type { GivenConfig } from '../../../config/config.ts';
import { SqsError } from '../../../sqs/errors.ts';

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Opens a route that is not a GET to users who may only read. */
    changesNothing?: boolean;
  }
}

/** A route counts as a change unless it says otherwise, so that a new one is closed to readers. */
export function isChange({ method, routeOptions }: FastifyRequest): boolean {
  return method !== 'GET' && method !== 'HEAD' && routeOptions.config.changesNothing !== true;
}

/** Returns why the user may change nothing, or undefined if only policies restrict them. */
export function readOnlyReason(
  config: GivenConfig,
  access: Access | undefined,
): string | undefined {
  if (config.console === 'read-only') {
    return 'The console is read-only on this server (TRUNKLINE_CONSOLE=read-only).';
  }
  return access?.applicationUser?.mayChange === false
    ? 'You may view the console, but not change anything.'
    : undefined;
}

/** @throws {SqsError} AccessDenied */
export function requireChanges(config: GivenConfig, access: Access): void {
  const reason = readOnlyReason(config, access);
  if (reason !== undefined) {
    throw new SqsError('AccessDenied', reason);
  }
}
