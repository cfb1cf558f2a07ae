import { randomBytes, randomUUID } from 'node:crypto';
import { messageBody } from '../harness/load.ts';

/** What the messages of a measurement contain. */
export interface Workload {
  name: string;
  body: string;
  /** The body for a queue that only stores JSON. */
  json: string;
  /** Returns the attributes of the next message. */
  attributes?(): Record<string, string>;
}

export const bodyOnly: Workload = {
  name: '256 B',
  body: messageBody,
  json: JSON.stringify(messageBody),
};

/** A JSON event of about this size, with a type, a tenant and a trace id. */
export function jsonEvents(name: string, sizeBytes: number): Workload {
  const item = () => ({ sku: randomBytes(8).toString('hex'), quantity: 2, price: '19.90' });
  const length = Math.round(sizeBytes / (JSON.stringify(item()).length + 1));
  const body = JSON.stringify({ items: Array.from({ length }, item) });
  let count = 0;
  return {
    name: `${name}, 3 attributes`,
    body,
    json: body,
    attributes() {
      count += 1;
      return {
        type: `order.v${count % 7}`,
        tenant: `tenant-${count % 1_000}`,
        traceId: randomUUID(),
      };
    },
  };
}
