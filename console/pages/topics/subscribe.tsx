import { useContext } from 'preact/hooks';
import type { QueueDetails } from '../../../src/admin/console/shapes.ts';
import type { TopicPage } from '../../../src/admin/topics/shapes.ts';
import { ApiError, act, call, withQuery } from '../../api.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { Choice, TextField } from '../../parts/field.tsx';
import { say } from '../../parts/notices.tsx';
import { QueueField } from '../../parts/queue-field.tsx';
import { SessionContext, useCan } from '../../session.ts';
import { scopes } from './filter-tester.tsx';
import { allowsTopic, allowTopic, readQueue, restorePolicies } from './queue-policy.ts';

const formats = {
  false: 'Envelope: JSON with the topic and attributes',
  true: 'Raw: the body as it is',
};

interface SubscribeProps {
  name: string;
  topic: TopicPage;
  onClose(): void;
}

export function Subscribe({ name, topic, onClose }: SubscribeProps) {
  const session = useContext(SessionContext);
  const canSetPolicies = useCan()('SetQueueAttributes');
  const arnOf = (queueName: string) =>
    `arn:aws:sqs:${session?.region}:${session?.accountId}:${queueName}`;

  async function subscribe(form: FormData): Promise<void> {
    const field = (key: string) => String(form.get(key) ?? '').trim();
    const [queueName, filter, deadLetterQueue] = [field('queue'), field('filter'), field('dead')];
    // SNS accepts a queue that does not exist, so look for typos here.
    const names = [...new Set([queueName, deadLetterQueue])].filter(Boolean);
    const found = await Promise.all(names.map((one) => readNamedQueue(one, form.has('allow'))));
    const queues = found.filter((queue) => queue !== undefined);
    const changed: QueueDetails[] = [];
    let isRequested = false;
    let answer: { IsRepeat?: true };
    try {
      // The policies come first, so that no message is refused in between.
      for (const queue of form.has('allow') ? queues : []) {
        if (!allowsTopic(queue, topic.topicArn)) {
          changed.push(queue);
          await allowTopic(queue, topic.topicArn);
        }
      }
      isRequested = true;
      answer = await act('Subscribe', {
        TopicArn: topic.topicArn,
        Protocol: 'sqs',
        Endpoint: arnOf(queueName),
        Attributes: {
          RawMessageDelivery: field('raw'),
          ...(filter && { FilterPolicy: filter, FilterPolicyScope: field('scope') }),
          ...(deadLetterQueue && {
            RedrivePolicy: JSON.stringify({ deadLetterTargetArn: arnOf(deadLetterQueue) }),
          }),
        },
      });
    } catch (error) {
      if (!(error instanceof ApiError) || changed.length === 0) {
        throw error;
      }
      // Unless the server refused it, the subscription may exist, and would lose messages without the statements.
      const isRefused = error.status >= 400 && error.status < 500;
      const isInUse = isRequested && !isRefused && (await mayBeSubscribed(name, queueName));
      const kept = isInUse ? changed : await restorePolicies(changed, topic.topicArn);
      const notes = kept.map((queue) => `The policy of ${queue.name} may now allow this topic.`);
      throw new ApiError(error.status, error.code, [error.message, ...notes].join(' '));
    }
    // This is outside the block above, because the existing subscription needs the statements too.
    if (answer.IsRepeat) {
      const notes = changed.map((queue) => ` The policy of ${queue.name} now allows this topic.`);
      throw new ApiError(
        409,
        'NothingChanged',
        `The queue ${queueName} is already subscribed, and its filter and dead-letter queue have not changed. To change them, unsubscribe it first.${notes.join('')}`,
      );
    }
    say(`Subscribed ${queueName}.`);
    onClose();
  }

  const type = topic.isFifo ? 'fifo' : 'standard';
  return (
    <FormDialog
      title={`Subscribe a queue to ${name}`}
      action="Subscribe"
      isWide
      onClose={onClose}
      onSubmit={subscribe}
    >
      <div class="columns">
        <QueueField label="Queue" name="queue" type={type} autofocus />
        <Choice label="Format" name="raw" options={formats} />
      </div>
      <TextField
        label="Filter policy"
        name="filter"
        rows={3}
        placeholder='{"type": ["order.placed"]}'
        hint="Optional. Without one, the queue gets every message."
      />
      <div class="columns">
        <Choice label="Filter applies to" name="scope" options={scopes} />
        <QueueField
          label="Dead-letter queue"
          name="dead"
          type={type}
          isOptional
          hint="Optional. It gets the messages that cannot be delivered."
        />
      </div>
      {session?.userName && canSetPolicies && (
        <label class="choice">
          <input type="checkbox" name="allow" defaultChecked />
          <span>
            Allow this topic in the policies of these queues
            <small>With access keys, a queue accepts only the topics that its policy allows.</small>
          </span>
        </label>
      )}
    </FormDialog>
  );
}

/**
 * The form has two queues, and the server's error does not say which one is missing.
 *
 * @param isNeeded otherwise a queue that the key may not view gives undefined
 */
function readNamedQueue(name: string, isNeeded: boolean): Promise<QueueDetails | undefined> {
  return readQueue(name).catch((error: unknown) => {
    if (!isNeeded && error instanceof ApiError && error.code === 'AccessDenied') {
      return undefined;
    }
    throw error instanceof ApiError && error.code === 'QueueDoesNotExist'
      ? new ApiError(error.status, error.code, `The queue ${name} does not exist.`)
      : error;
  });
}

async function mayBeSubscribed(topicName: string, queueName: string): Promise<boolean> {
  const limit = 10_000;
  return await call<TopicPage>('GET', withQuery('topics/details', { name: topicName, limit })).then(
    ({ subscriptions }) =>
      subscriptions.length === limit || subscriptions.some((one) => one.queueName === queueName),
    () => true,
  );
}
