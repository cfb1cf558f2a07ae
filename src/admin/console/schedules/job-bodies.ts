import type { Databases } from '../../../engine/routing/databases.ts';
import { SqsError } from '../../../sqs/errors.ts';
import type { ScheduleFields } from './schedule-shapes.ts';

/**
 * A worker dead-letters a body that is not JSON. The schedule's database cannot check that, since the job may be in
 * another one.
 *
 * @throws {SqsError} InvalidParameterValue
 */
export async function requireJsonForJob(
  databases: Databases,
  accountId: string,
  { queueName, messageBody }: Pick<ScheduleFields, 'queueName' | 'messageBody'>,
): Promise<void> {
  if (queueName === undefined || messageBody === undefined) {
    return;
  }
  try {
    JSON.parse(messageBody);
  } catch (error) {
    const queue = await databases.findQueue({ accountId, name: queueName });
    const jobs = await queue?.home.statements.run(
      'select from trunkline.queues as queue where id = $1 and trunkline._is_job(queue)',
      [queue.id],
    );
    if (jobs?.length) {
      throw new SqsError(
        'InvalidParameterValue',
        `The body must be JSON, because ${queueName} is a job. ${error}`,
      );
    }
  }
}
