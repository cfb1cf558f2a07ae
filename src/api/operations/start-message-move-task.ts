import type { LocatedQueue, QueueDatabase } from '../../engine/queue-database.ts';
import { addressFromArn, queueArn } from '../../sqs/queue-address.ts';
import { startMessageMoveTask as shapes } from '../../sqs/shapes/message-move-tasks.ts';
import { defineOperation, type RequestContext } from './operation.ts';
import { requireOnArn } from './require-on-arn.ts';

/** As on AWS, who starts a task needs the permissions for what it does. */
const neededOnSource = ['ReceiveMessage', 'DeleteMessage', 'GetQueueAttributes'];

export const startMessageMoveTask = defineOperation({
  action: 'StartMessageMoveTask',
  shapes,
  isAllowedOnQueuePath: true,
  async run(context, { SourceArn, DestinationArn, MaxNumberOfMessagesPerSecond }) {
    const source = await requireOnArn(
      context,
      SourceArn,
      'StartMessageMoveTask',
      ...neededOnSource,
    );
    const sourceArns = await sourceArnsOf(context, source);
    for (const arn of DestinationArn === undefined ? sourceArns : [DestinationArn]) {
      await requireOnArn(context, arn, 'SendMessage');
    }
    const start = async ({ moveTasks }: QueueDatabase) => ({
      TaskHandle: await moveTasks.start(
        {
          sourceArn: SourceArn,
          destinationArn: DestinationArn,
          maxMessagesPerSecond: MaxNumberOfMessagesPerSecond,
        },
        context.actor(),
      ),
    });
    const { databases } = context;
    if (source === undefined) {
      return await start(databases.main);
    }
    // The queue may have moved since it was cached.
    return await context.queues.withQueue(source, async ({ home }) => {
      await databases.routeSources(home, source, addressFromArn(DestinationArn ?? ''));
      return await start(home);
    });
  },
});

const maxSources = 1_000;

/** Returns where the messages of a dead-letter queue go without a destination: the queues that name it. */
async function sourceArnsOf(
  context: RequestContext,
  queue: LocatedQueue | undefined,
): Promise<string[]> {
  if (queue === undefined) {
    return [];
  }
  const page = { after: undefined, limit: maxSources };
  const names = await context.databases.listDeadLetterSourceNames(queue, page);
  return names.map((name) => queueArn({ accountId: queue.accountId, name }, context.region));
}
