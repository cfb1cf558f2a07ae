import { jsonEvent, messageBody } from '../harness/messages.ts';

/** What the messages of a measurement contain. */
export interface Workload {
  name: string;
  body: string;
  /** The body for a queue that only stores JSON. */
  json: string;
  hasAttributes: boolean;
}

const letters = 'abcdefghijklmnop'.repeat(16);

export const bodyOnly: Workload = {
  name: '256 B',
  body: letters,
  json: JSON.stringify(letters),
  hasAttributes: false,
};

function events(size: string, body: string): Workload {
  return { name: `${size}, 3 attributes`, body, json: body, hasAttributes: true };
}

export const smallEvents: Workload = events('0.3 kB', jsonEvent(256));
export const typicalEvents: Workload = events('1.4 kB', messageBody);
export const largeEvents: Workload = events('32 kB', jsonEvent(32_000));

let count = 0;

/** Cycles through the ids of so many message groups. */
export function nextGroupId(groupCount: number): string {
  count += 1;
  return String(count % groupCount);
}
