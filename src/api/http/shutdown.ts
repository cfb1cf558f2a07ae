import { type Socket, Server as TcpServer } from 'node:net';
import { Server as TlsServer } from 'node:tls';
import type { FastifyInstance } from 'fastify';

/** What closes together with an app. */
export interface Closable {
  /** Ends waiting polls, so that the app need not wait for them. */
  endWaits(): void;
  /** Called when no request is left. */
  close(): Promise<void>;
}

export interface ShutdownOptions {
  /**
   * Whether the HTTP server serves this app alone. Then connections end as soon as their requests are answered.
   */
  ownsServer: boolean;
}

/** How long a request may be on its way to the server. Meanwhile its connection looks idle. */
const transitMs = 100;

/**
 * How long a client may take to send the rest of its request and read the answer. It is less than the time limit of a
 * shutdown, so that database connections are still closed in order.
 */
export const responseTimeoutMs = 6_000;

/**
 * Closes an app and its runtime in order. Waiting polls are answered empty, requests that have come are answered, their
 * connections end, and then the runtime closes.
 *
 * Node.js's own way would cut connections that look idle while a request arrives on them, and would wait for clients
 * that are connected and send nothing.
 *
 * @returns how many requests of each connection have no answer yet
 */
export function closeInOrder(
  app: FastifyInstance,
  runtime: Closable,
  { ownsServer }: ShutdownOptions,
): ReadonlyMap<Socket, number> {
  const answering = new Map<Socket, number>();
  /** The server itself does not know connections that have not agreed on TLS yet. */
  const connections = new Set<Socket>();
  let isClosing = false;
  let mayCutIdle = false;

  const cutAll = () => {
    for (const socket of connections) {
      socket.destroy();
    }
  };
  const cutWhenIdle = () => {
    if (mayCutIdle && answering.size === 0) {
      cutAll();
    }
  };
  if (ownsServer) {
    app.server.on('connection', (socket: Socket) => {
      connections.add(socket);
      socket.once('close', () => connections.delete(socket));
    });
  }
  // Over TLS, requests have another socket than the connection.
  const ready = app.server instanceof TlsServer ? 'secureConnection' : 'connection';
  app.server.on(ready, (socket: Socket) => {
    // This is the only event for a request that waited behind others when its client hung up.
    socket.once('close', () => {
      answering.delete(socket);
      cutWhenIdle();
    });
  });
  // Callbacks cost less per request than promises.
  app.addHook('onRequest', (request, reply, done) => {
    const { socket } = request.raw;
    answering.set(socket, (answering.get(socket) ?? 0) + 1);
    reply.raw.once('close', () => {
      const left = (answering.get(socket) ?? 1) - 1;
      if (left > 0) {
        answering.set(socket, left);
      } else {
        answering.delete(socket);
        cutWhenIdle();
      }
    });
    done();
  });
  app.addHook('onSend', (request, reply, _payload, done) => {
    // Node.js ends the connection after such an answer, so only the last one may have it.
    if (isClosing && answering.get(request.raw.socket) === 1) {
      reply.header('connection', 'close');
    }
    done();
  });
  app.addHook('preClose', async () => {
    isClosing = true;
    runtime.endWaits();
    if (!ownsServer || !app.server.listening) {
      return;
    }
    const ended = new Promise((resolve) => {
      // The close method of the HTTP server would cut connections.
      TcpServer.prototype.close.call(app.server, resolve);
    });
    const transit = setTimeout(() => {
      mayCutIdle = true;
      cutWhenIdle();
    }, transitMs);
    const limit = setTimeout(cutAll, responseTimeoutMs);
    await ended;
    clearTimeout(transit);
    clearTimeout(limit);
  });
  app.addHook('onClose', () => runtime.close());
  return answering;
}
