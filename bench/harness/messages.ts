import { randomBytes, randomUUID } from 'node:crypto';

/** A JSON event of about this size. */
export function jsonEvent(sizeBytes: number): string {
  const item = () => ({ sku: randomBytes(8).toString('hex'), quantity: 2, price: '19.90' });
  const length = Math.round(sizeBytes / (JSON.stringify(item()).length + 1));
  return JSON.stringify({ items: Array.from({ length }, item) });
}

/** The body that benchmarks send unless they say otherwise. */
export const messageBody: string = jsonEvent(1_400);

let count = 0;

/** A type, a tenant and a trace id, which differ from those of the previous message. */
export function nextValues(): Record<string, string> {
  count += 1;
  return { type: `order.v${count % 7}`, tenant: `tenant-${count % 1_000}`, traceId: randomUUID() };
}

/** The same values as message attributes, in the form that SQL and HTTP take. */
export function nextAttributes(): string {
  const members = Object.entries(nextValues()).map(
    ([name, value]) => `"${name}":{"DataType":"String","StringValue":"${value}"}`,
  );
  return `{${members}}`;
}
