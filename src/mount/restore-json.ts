import type { OutgoingHttpHeaders, ServerResponse } from 'node:http';
import zlib from 'node:zlib';

/** Older versions of Node.js lack zstd, and so do the applications that run on them. */
const decoders: Record<string, ((encoded: Buffer) => Buffer) | undefined> = {
  gzip: zlib.gunzipSync,
  deflate: zlib.inflateSync,
  br: zlib.brotliDecompressSync,
  zstd: (zlib as { zstdDecompressSync?: (encoded: Buffer) => Buffer }).zstdDecompressSync,
};

/**
 * Sends the console's own JSON if Fastify's hooks wrap or rename it, since the pages could not read the result. Any other
 * change stays, because it may be a redaction.
 *
 * A handler cannot add a hook after the application's, so this holds back what Fastify writes until it ends.
 */
export function restoreJson(response: ServerResponse, status: number, json: string): void {
  const { writeHead, write, end } = response;
  const chunks: Uint8Array[] = [];
  Object.assign(response, {
    writeHead(code: number, headers?: OutgoingHttpHeaders): ServerResponse {
      response.statusCode = code;
      for (const [name, value] of Object.entries(headers ?? {})) {
        response.setHeader(name, value ?? '');
      }
      return response;
    },
    write(chunk: string | Uint8Array, ...rest: unknown[]): boolean {
      chunks.push(Buffer.from(chunk));
      const onWritten = rest.at(-1);
      if (typeof onWritten === 'function') {
        process.nextTick(onWritten);
      }
      return true;
    },
    end(chunk?: string | Uint8Array | null): ServerResponse {
      Object.assign(response, { writeHead, write, end });
      const body = Buffer.concat([...chunks, Buffer.from(chunk ?? '')]);
      const encoding = String(response.getHeader('content-encoding'));
      // A higher status means that a hook has failed, or has refused the response.
      if (response.statusCode > status || !isRearranged(json, body, encoding)) {
        return response.writeHead(response.statusCode).end(body);
      }
      for (const name of ['content-encoding', 'content-length', 'etag']) {
        response.removeHeader(name);
      }
      return response.writeHead(status).end(json);
    },
  });
}

/** Whether the body has all the values of the JSON, but not all in their places, or is an envelope with none there. */
function isRearranged(json: string, body: Buffer, encoding: string): boolean {
  let given: Map<string, unknown>;
  let sent: Map<string, unknown>;
  try {
    const text = (decoders[encoding]?.(body) ?? body).toString();
    if (text === json) {
      return false;
    }
    given = valuesByPath(JSON.parse(json));
    sent = valuesByPath(JSON.parse(text));
  } catch {
    // What is not JSON cannot be compared.
    return false;
  }
  if ([...given].every(([path, value]) => sent.get(path) === value)) {
    return false;
  }
  const hasNewMember = [...sent.keys()].some((path) => path !== '' && !given.has(path));
  if (hasNewMember && ![...given.keys()].some((path) => sent.has(path))) {
    return true;
  }
  const counts = new Map<unknown, number>();
  const count = (value: unknown, change: number): number => {
    const sum = (counts.get(value) ?? 0) + change;
    counts.set(value, sum);
    return sum;
  };
  for (const value of sent.values()) {
    count(value, 1);
  }
  return [...given.values()].every((value) => count(value, -1) >= 0);
}

/** An empty array or object counts as a value, so that an empty list has something to compare. */
function valuesByPath(
  value: unknown,
  path = '',
  found = new Map<string, unknown>(),
): Map<string, unknown> {
  if (typeof value !== 'object' || value === null) {
    return found.set(path, value);
  }
  const members = Object.entries(value);
  for (const [name, member] of members) {
    valuesByPath(member, `${path}/${name}`, found);
  }
  return members.length === 0 ? found.set(path, JSON.stringify(value)) : found;
}
