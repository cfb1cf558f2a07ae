import type { Client } from 'pg';
import { messageBody } from '../harness/messages.ts';

export const createQueue = `select trunkline.create_queue('bench')`;

const text = `select trunkline.send_message('bench', $1::text)`;

/** Sends one message in a transaction of its own, as a step of a load. */
export async function send(client: Client): Promise<number> {
  await client.query({ name: 'send', text, values: [messageBody] });
  return 1;
}

export async function sendAndNotify(client: Client): Promise<number> {
  await client.query({
    name: 'notify',
    text: `${text}, pg_notify('bench', '')`,
    values: [messageBody],
  });
  return 1;
}
