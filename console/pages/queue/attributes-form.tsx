import type { QueueDetails } from '../../../src/admin/console/shapes.ts';
import { parseDuration } from '../../../src/admin/duration.ts';
import { queueNameOf } from '../../addresses.ts';
import { ApiError, act } from '../../api.ts';
import { formatBytes, formatDuration } from '../../format.ts';
import { useEdits, type Values } from '../../parts/edits.ts';
import { Choice, Field } from '../../parts/field.tsx';
import { say } from '../../parts/notices.tsx';
import { QueueField } from '../../parts/queue-field.tsx';
import { useCan } from '../../session.ts';
import { readRedrivePolicy } from './dead-letters.tsx';
import { defaultMaxReceiveCount, explainRedrivePolicy, toRedrivePolicy } from './redrive-policy.ts';
import { RetentionWarning } from './retention-warning.tsx';
import { nameDraft, readAgain, SettingsForm } from './settings-form.tsx';
import type { TabProps } from './tab.ts';

const durations: Record<string, string> = {
  VisibilityTimeout: 'Visibility timeout, seconds',
  MessageRetentionPeriod: 'Retention, seconds',
  DelaySeconds: 'Delay of new messages, seconds',
  ReceiveMessageWaitTimeSeconds: 'Wait time of a receive, seconds',
};

/** Attributes with a number. The server knows their limits, and says them when a value is outside. */
const numbers = { ...durations, MaximumMessageSize: 'Largest message, bytes' };

const fifoChoices = {
  ContentBasedDeduplication: {
    label: 'Deduplication by content',
    options: { false: 'No, senders give an id', true: 'Yes, the same body counts as a repeat' },
  },
  DeduplicationScope: {
    label: 'A deduplication id counts',
    options: { queue: 'in the whole queue', messageGroup: 'in its message group' },
  },
  FifoThroughputLimit: {
    label: 'Throughput limit',
    options: { perQueue: 'per queue', perMessageGroupId: 'per message group' },
  },
};

const attributeLabels: Values<string> = {
  ...numbers,
  ...Object.fromEntries(Object.entries(fifoChoices).map(([name, { label }]) => [name, label])),
};
const targetLabel = 'Dead-letter queue';
const countLabel = 'Receives before a message moves there';

export function AttributesForm({ queue }: TabProps) {
  const canChange = useCan(queue)('SetQueueAttributes');
  const edits = useEdits({
    draftName: nameDraft(queue, 'attributes'),
    stored: queue,
    read: () => readAgain(queue),
    toValues,
    labels: ({ target }) => ({
      ...attributeLabels,
      target: targetLabel,
      ...(target && { count: countLabel }),
    }),
    tidy,
    show: (value, name) =>
      name in durations && Number(tidy(value, name)) >= 60
        ? `${tidy(value, name)} (${explain(value, name)})`
        : tidy(value, name),
    // The server refuses any other retention, with its reason.
    toDestruction: ({ MessageRetentionPeriod: seconds = '' }) =>
      /^0*[1-9]\d{0,8}$/.test(seconds)
        ? { queueName: queue.name, change: 'retention', seconds }
        : undefined,
  });
  const target = edits.field('target').value;
  const isUndone =
    queue.isJob && ['target', 'count'].some((name) => edits.values[name] !== edits.seen(name));
  return (
    <section>
      <h2>Attributes</h2>
      <RetentionWarning queue={queue} />
      <SettingsForm
        edits={edits}
        action="Save attributes"
        canChange={canChange}
        write={async (changes, stored) => {
          const Attributes = toAttributes(changes, stored);
          await act('SetQueueAttributes', { QueueUrl: queue.url, Attributes }).catch(
            explainRedrivePolicy,
          );
          say('The attributes are saved.');
        }}
      >
        <fieldset class="fields columns" disabled={!canChange}>
          {Object.entries(numbers).map(([name, label]) => (
            <Field
              key={name}
              label={label}
              inputMode="numeric"
              {...edits.field(name)}
              hint={explain(edits.field(name).value, name)}
            />
          ))}
          {queue.type === 'fifo' &&
            Object.entries(fifoChoices).map(([name, choice]) => (
              <Choice key={name} {...choice} {...edits.field(name)} />
            ))}
          <QueueField
            label={targetLabel}
            type={queue.type}
            isOptional
            value={target}
            onChange={(name) => edits.set('target', name)}
            hint="Empty: none. Its type has to be the same."
          />
          {target !== '' && (
            <Field label={countLabel} inputMode="numeric" {...edits.field('count')} />
          )}
        </fieldset>
        {isUndone && (
          <p class="notice warning">
            The job's definition sets its dead-letter queue and its attempts, so the next deploy
            will undo this change.
          </p>
        )}
      </SettingsForm>
    </section>
  );
}

function tidy(value: string, name: string): string {
  const text = value.trim();
  return String((name in durations ? parseDuration(text) : undefined) ?? text);
}

function explain(value: string, name: string): string {
  const text = tidy(value, name);
  const number = Number(text);
  if (!/^\d+$/.test(text)) {
    return `Enter a whole number${name in durations ? ', or a duration such as 5m, 12h or 7d' : ''}.`;
  }
  if (name in durations) {
    return number >= 60 ? formatDuration(number) : '';
  }
  return formatBytes(number);
}

/** The redrive policy has two fields of its own; all others are attributes. */
function toValues({ attributes }: QueueDetails): Values<string> {
  const policy = readRedrivePolicy(attributes);
  return {
    ...Object.fromEntries(
      Object.keys(attributeLabels).map((name) => [name, attributes[name] ?? '']),
    ),
    target: policy ? queueNameOf(policy.deadLetterTargetArn) : '',
    count: String(policy?.maxReceiveCount ?? defaultMaxReceiveCount),
  };
}

/** @throws {ApiError} */
function toAttributes(
  changes: Partial<Values<string>>,
  stored: QueueDetails,
): Partial<Values<string>> {
  const { target: newTarget, count: newCount, ...attributes } = changes;
  if (newTarget === undefined && newCount === undefined) {
    return attributes;
  }
  const { target = '', count = '' } = { ...toValues(stored), ...changes };
  if (newTarget === undefined && target === '') {
    throw new ApiError(
      400,
      'InvalidParameterValue',
      'The queue no longer has a dead-letter queue.',
    );
  }
  return { ...attributes, RedrivePolicy: toRedrivePolicy(stored.arn, target, count) };
}
