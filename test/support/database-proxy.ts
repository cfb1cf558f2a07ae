import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { afterAll, beforeAll } from 'vitest';
import type { TestDatabase } from './database.ts';

/** What becomes of bytes: forwarded, or swallowed without a word, as by a host that is gone. */
type Behaviour = 'forwards' | 'swallows';

/** A way to a test database on which it can go away. */
export interface DatabaseProxy {
  url: string;
  /** New connections, from now on. */
  forNewConnections: Behaviour;
  /** What there is now is never heard of again, in either direction. */
  swallowPresent(): void;
  /** Cuts all present connections, and refuses new ones until it is called with false. */
  refuse(isRefusing: boolean): void;
  /** Called with what a client has sent, before it goes on. */
  onSent: (text: string) => void;
  /** If it returns true, the request still arrives, but its connection gets no more responses. */
  losesResponseTo: (text: string) => boolean;
}

/** @param database may get another URL, where new connections then lead */
export function useDatabaseProxy(database: Pick<TestDatabase, 'url'>): DatabaseProxy {
  const sockets = new Set<Socket>();
  const swallowed = new WeakSet<Socket>();
  let isRefusing = false;

  const server = createServer((client) => {
    const target = new URL(database.url);
    const upstream = connect(Number(target.port || 5432), target.hostname);
    const forward = (from: Socket, to: Socket) => {
      sockets.add(from);
      from.on('data', (bytes) => {
        if (from === client) {
          const text = bytes.toString('latin1');
          proxy.onSent(text);
          if (proxy.losesResponseTo(text)) {
            swallowed.add(upstream);
          }
        }
        if (!swallowed.has(from)) {
          to.write(bytes);
        }
      });
      from.on('error', () => {});
      from.once('close', () => {
        sockets.delete(from);
        if (!swallowed.has(from)) {
          to.destroy();
        }
      });
    };
    if (isRefusing) {
      client.destroy();
      upstream.destroy();
      return;
    }
    if (proxy.forNewConnections === 'swallows') {
      swallowed.add(client).add(upstream);
    }
    forward(client, upstream);
    forward(upstream, client);
  });

  const proxy: DatabaseProxy = {
    url: '',
    forNewConnections: 'forwards',
    swallowPresent() {
      for (const socket of sockets) {
        swallowed.add(socket);
      }
    },
    refuse(isRefusingNow) {
      isRefusing = isRefusingNow;
      for (const socket of isRefusing ? sockets : []) {
        socket.destroy();
      }
    },
    onSent() {},
    losesResponseTo: () => false,
  };

  beforeAll(async () => {
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const address = server.address();
    const url = new URL(database.url);
    url.host = `127.0.0.1:${typeof address === 'object' ? address?.port : ''}`;
    proxy.url = url.href;
  });
  afterAll(async () => {
    for (const socket of sockets) {
      socket.destroy();
    }
    server.close();
    await once(server, 'close');
  });

  return proxy;
}
