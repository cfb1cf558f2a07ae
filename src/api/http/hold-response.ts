import { Readable } from 'node:stream';
import type { FastifyReply } from 'fastify';
import { budgets } from '../../engine/byte-budget.ts';
import { BytesInTransit } from './bytes-in-transit.ts';

/** Node.js reports no progress within one write, so a response is written in slices of this size. */
const sliceBytes = 128 * 1024;

interface HeldResponse {
  slices: Readable;
  release(): void;
}

/** Counts a response's body, or a part of it, until it is released or the client hangs up. */
export function holdResponse(reply: FastifyReply, holder: string, body: Buffer): HeldResponse {
  // The stream must end together with its last slice. Otherwise a client could read everything and hang up before the
  // response has finished, and its messages would be given back.
  const slices = new Readable({ objectMode: true, read() {} });
  for (let start = 0; start < body.length; start += sliceBytes) {
    slices.push(body.subarray(start, start + sliceBytes));
  }
  slices.push(null);
  const inTransit = new BytesInTransit(reply.request, {
    budget: budgets.responses,
    holder,
    position: () => slices.readableLength,
    stream: reply.raw,
  });
  inTransit.hold(body.length);
  return { slices, release: inTransit.end };
}

/** Returns what an `onSend` hook sends instead of a large body, which then waits for its client outside the heap. */
export function toHeldPayload(reply: FastifyReply, holder: string, payload: unknown): unknown {
  const body = typeof payload === 'string' ? Buffer.from(payload) : payload;
  if (!Buffer.isBuffer(body) || reply.request.raw.socket.destroyed) {
    return body;
  }
  const { slices, release } = holdResponse(reply, holder, body);
  reply.raw.once('finish', release).once('close', release);
  // For a stream, Fastify would pass no payload to the callback of a trailer.
  if (hasTrailers(reply)) {
    return payload;
  }
  reply.header('content-length', body.length);
  return slices;
}

/** Fastify's `hasTrailer` needs a name, which only the application knows. */
function hasTrailers(reply: FastifyReply): boolean {
  return Object.getOwnPropertySymbols(reply).some(
    (key) => key.description === 'fastify.reply.trailers' && Reflect.get(reply, key) !== null,
  );
}
