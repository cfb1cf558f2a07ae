import { cancelMessageMoveTask as shapes } from '../../sqs/shapes/message-move-tasks.ts';
import { defineOperation } from './operation.ts';
import { requireOnArn } from './require-on-arn.ts';

export const cancelMessageMoveTask = defineOperation({
  action: 'CancelMessageMoveTask',
  shapes,
  isAllowedOnQueuePath: true,
  async run(context, { TaskHandle }) {
    // Any database can read a handle.
    const [sourceArn] = await context.databases.queryAll(({ moveTasks }) =>
      moveTasks.sourceArnOf(TaskHandle),
    );
    const source = await requireOnArn(context, sourceArn, 'CancelMessageMoveTask');
    const { moveTasks } = source?.home ?? context.databases.main;
    return {
      ApproximateNumberOfMessagesMoved: await moveTasks.cancel(TaskHandle, context.actor()),
    };
  },
});
