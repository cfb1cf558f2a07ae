import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it } from 'vitest';
import { checkListenAddress } from '../../src/server/listen-address.ts';

async function listenBriefly(port: number) {
  const server = createServer().listen(port, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return address.port;
}

it.runIf(process.platform === 'linux')(
  'keeps a free port from other programs that ask for one, until its server listens',
  async () => {
    const ports = [];
    for (let count = 0; count < 50; count += 1) {
      ports.push(await checkListenAddress('127.0.0.1', 0));
    }
    const others = new Set();
    for (let count = 0; count < 2_000; count += 1) {
      others.add(await listenBriefly(0));
    }

    expect(ports.filter((port) => others.has(port))).toEqual([]);
    expect(await Promise.all(ports.map(listenBriefly))).toEqual(ports);
  },
);
