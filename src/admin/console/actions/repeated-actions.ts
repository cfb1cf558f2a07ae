import type { RequestContext } from '../../../api/operations/operation.ts';
import type { Databases } from '../../../engine/routing/databases.ts';
import { Topics } from '../../../engine/topics/topics.ts';
import { watchForDuplicates } from '../../../postgres/stores/duplicates.ts';
import { addressFromArn, isPossible, type QueueAddress } from '../../../sqs/queue-address.ts';

/**
 * SQS and SNS answer some repeated actions as if they had done something. Each function here looks before its action
 * runs, and returns a test of the output. It leaves bad input and authorization to the action.
 */

export type Members = Record<string, string | undefined>;
type RepeatTest = (output: Members) => boolean;
type Watch = (input: Members, context: RequestContext, databases: Databases) => Promise<RepeatTest>;

const isNew: RepeatTest = () => false;

async function findQueue(databases: Databases, address: QueueAddress | undefined) {
  return address && isPossible(address) ? await databases.findQueue(address) : undefined;
}

async function findTopic(databases: Databases, arn = '') {
  const [, accountId, name] = /:(\d{12}):([\w.-]{1,256})$/.exec(arn) ?? [];
  return accountId && name ? await new Topics(databases).find({ accountId, name }) : undefined;
}

async function watchSends(target: Awaited<ReturnType<typeof findQueue | typeof findTopic>>) {
  const isDuplicate = target && (await watchForDuplicates(target.home.pools.requests, target.name));
  return (output: Members) => isDuplicate?.(output['SequenceNumber']) === true;
}

export const repeatWatches: Partial<Record<string, Watch>> = {
  async CreateQueue({ QueueName: name = '' }, { access: { accountId } }, databases) {
    const queue = await findQueue(databases, { accountId, name });
    return () => queue !== undefined;
  },
  async CreateTopic({ Name }, { access }, databases) {
    const topic = await findTopic(databases, `:${access.accountId}:${Name}`);
    return () => topic !== undefined;
  },
  async SendMessage({ QueueUrl = '' }, { queues, access }, databases) {
    return QueueUrl.endsWith('.fifo')
      ? watchSends(await findQueue(databases, queues.addressFromUrl(QueueUrl, access.accountId)))
      : isNew;
  },
  async DeleteMessage(_input, context) {
    let isMissing = false;
    context.onNothingDeleted = () => {
      isMissing = true;
    };
    return () => isMissing;
  },
  async Publish({ TopicArn, TargetArn }, _context, databases) {
    return watchSends(await findTopic(databases, TargetArn || TopicArn));
  },
  async Subscribe({ TopicArn, Endpoint = '' }, _context, databases) {
    const topic = await findTopic(databases, TopicArn);
    const queue = addressFromArn(Endpoint);
    if (topic === undefined || queue === undefined || !isPossible(queue)) {
      return isNew;
    }
    const rows = await topic.home.statements.run(
      `select from trunkline.subscriptions
      where topic_id = (select id from trunkline.topics where account_id = $1 and name = $2)
        and queue_account_id = $3 and queue_name = $4`,
      [topic.accountId, topic.name, queue.accountId, queue.name],
    );
    return () => rows.length > 0;
  },
};
