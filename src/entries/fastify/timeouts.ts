import type { FastifyInstance } from 'fastify';
import { limits } from '../../sqs/limits.ts';

const longestWaitMs = limits.receiveWaitSeconds.maximum * 1_000;

/** A timer of Node.js fires at once if it is any longer. */
const maxTimeoutMs = 2 ** 31 - 1;

function withWait(timeoutMs: number): number {
  return Math.min(timeoutMs + longestWaitMs, maxTimeoutMs);
}

/** Adds the wait of a long poll to the application's timeouts, for the routes of one scope. */
export function extendTimeouts(scope: FastifyInstance): void {
  // Fastify's type omits this option.
  const { handlerTimeout }: { handlerTimeout?: number } = Object(scope.initialConfig);
  scope.addHook('onRoute', (route) => {
    const timeoutMs = route.handlerTimeout || handlerTimeout;
    if (timeoutMs) {
      route.handlerTimeout = withWait(timeoutMs);
    }
  });
  scope.addHook('preHandler', ({ raw }, _reply, done) => {
    const { timeout } = scope.server;
    // Node.js restores the timeout for the connection's next request. HTTP/2 has a timeout of its own.
    if (timeout && raw.httpVersionMajor === 1 && raw.socket.timeout === timeout) {
      raw.socket.setTimeout(withWait(timeout));
    }
    done();
  });
}
