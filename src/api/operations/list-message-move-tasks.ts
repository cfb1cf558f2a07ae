import { listMessageMoveTasks as shapes } from '../../sqs/shapes/message-move-tasks.ts';
import { defineOperation } from './operation.ts';
import { requireOnArn } from './require-on-arn.ts';

/** As on AWS, only the latest. */
const defaultMaxResults = 1;

export const listMessageMoveTasks = defineOperation({
  action: 'ListMessageMoveTasks',
  shapes,
  isAllowedOnQueuePath: true,
  async run(context, { SourceArn, MaxResults = defaultMaxResults }) {
    const source = await requireOnArn(context, SourceArn, 'ListMessageMoveTasks');
    const { moveTasks } = source?.home ?? context.databases.main;
    const tasks = await moveTasks.list(SourceArn, MaxResults);
    if (tasks.length === 0) {
      return {};
    }
    return {
      Results: tasks.map((task) => ({
        ...(task.taskHandle !== null && { TaskHandle: task.taskHandle }),
        Status: task.status,
        ...(SourceArn !== undefined && { SourceArn }),
        ...(task.destinationArn !== null && { DestinationArn: task.destinationArn }),
        ...(task.maxMessagesPerSecond !== null && {
          MaxNumberOfMessagesPerSecond: task.maxMessagesPerSecond,
        }),
        ApproximateNumberOfMessagesMoved: Number(task.moved),
        ApproximateNumberOfMessagesToMove: Number(task.toMove),
        ...(task.failureReason !== null && { FailureReason: task.failureReason }),
        StartedTimestamp: task.startedAtMs,
      })),
    };
  },
});
