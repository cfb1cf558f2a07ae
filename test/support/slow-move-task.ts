import type { SqsClient } from './both-protocols.ts';

/** Sends 100 messages. A task that moves one per second then outlasts the test, however slow the machine is. */
export async function fillForSlowTask(
  client: SqsClient,
  QueueUrl: string | undefined,
): Promise<void> {
  const Entries = Array.from({ length: 10 }, (_, index) => ({ Id: `${index}`, MessageBody: 'x' }));
  await Promise.all(Entries.map(() => client.sendMessageBatch({ QueueUrl, Entries })));
}
