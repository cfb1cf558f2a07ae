import { useState } from 'preact/hooks';
import { act } from '../../api.ts';
import { formatBytes, formatDuration } from '../../format.ts';
import { Choice, Field } from '../../parts/field.tsx';
import { say } from '../../parts/notices.tsx';
import { QueueField } from '../../parts/queue-field.tsx';
import { Failure } from '../../parts/states.tsx';
import { useTask } from '../../parts/task.ts';
import { useCan } from '../../session.ts';
import { readRedrivePolicy } from './dead-letters.tsx';
import { RetentionWarning } from './retention-warning.tsx';
import type { TabProps } from './tab.ts';

const inWords = (value: string) => (Number(value) >= 60 ? formatDuration(Number(value)) : '');

/** Attributes with a number. The server knows their limits, and says them when a value is outside. */
const numbers: { name: string; label: string; explain(value: string): string }[] = [
  { name: 'VisibilityTimeout', label: 'Visibility timeout, seconds', explain: inWords },
  { name: 'MessageRetentionPeriod', label: 'Retention, seconds', explain: inWords },
  { name: 'DelaySeconds', label: 'Delay of new messages, seconds', explain: inWords },
  {
    name: 'ReceiveMessageWaitTimeSeconds',
    label: 'Wait time of a receive, seconds',
    explain: inWords,
  },
  {
    name: 'MaximumMessageSize',
    label: 'Largest message, bytes',
    explain: (value) => formatBytes(Number(value)),
  },
];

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

export function AttributesForm({ queue }: TabProps) {
  // As they were when the form was opened: a refresh must not change what somebody types.
  const [saved, setSaved] = useState(() => toValues(queue.attributes));
  const [values, setValues] = useState(saved);
  const { run, isRunning, error } = useTask();
  const canChange = useCan(queue)('SetQueueAttributes');

  const changed = Object.entries(values).filter(([name, value]) => value !== saved[name]);
  const retentionSeconds = Number(values['MessageRetentionPeriod']);
  const set = (name: string) => (value: string) =>
    setValues((before) => ({ ...before, [name]: value }));
  const save = () =>
    run(async () => {
      const Attributes = toAttributes(Object.fromEntries(changed), values, queue.arn);
      await act('SetQueueAttributes', { QueueUrl: queue.url, Attributes });
      setSaved(values);
      say('The attributes are saved.');
    });
  return (
    <section>
      <h2>Attributes</h2>
      <RetentionWarning queue={queue} />
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void save();
        }}
      >
        <fieldset class="fields columns" disabled={!canChange}>
          {numbers.map(({ name, label, explain }) => (
            <Field
              key={name}
              label={label}
              inputMode="numeric"
              value={values[name]}
              onInput={(event) => set(name)(event.currentTarget.value)}
              hint={explain(values[name] ?? '')}
            />
          ))}
          {queue.type === 'fifo' &&
            Object.entries(fifoChoices).map(([name, choice]) => (
              <Choice
                key={name}
                {...choice}
                value={values[name]}
                onChange={(event) => set(name)(event.currentTarget.value)}
              />
            ))}
          <QueueField
            label="Dead-letter queue"
            type={queue.type}
            isOptional
            defaultValue={values[deadLetterQueue] ?? ''}
            onChange={set(deadLetterQueue)}
            hint="Empty: none. Its type has to be the same."
          />
          {values[deadLetterQueue] !== '' && (
            <Field
              label="Receives before a message moves there"
              inputMode="numeric"
              value={values[maxReceiveCount]}
              onInput={(event) => set(maxReceiveCount)(event.currentTarget.value)}
            />
          )}
        </fieldset>
        {retentionSeconds > 0 && retentionSeconds < Number(saved['MessageRetentionPeriod']) && (
          <p class="notice problem" role="status">
            Saving deletes all messages that were sent more than {formatDuration(retentionSeconds)}{' '}
            ago, including delayed ones that are not due yet.
          </p>
        )}
        {error && <Failure error={error} />}
        {canChange && (
          <button type="submit" class="primary" disabled={isRunning || changed.length === 0}>
            Save attributes
          </button>
        )}
      </form>
    </section>
  );
}

const deadLetterQueue = 'deadLetterQueue';
const maxReceiveCount = 'maxReceiveCount';

/** The redrive policy has two fields of its own; all others are attributes. */
function toValues(attributes: Record<string, string>): Record<string, string> {
  const policy = readRedrivePolicy(attributes);
  const names = [...numbers.map(({ name }) => name), ...Object.keys(fifoChoices)];
  return {
    ...Object.fromEntries(names.map((name) => [name, attributes[name] ?? ''])),
    [deadLetterQueue]: policy?.deadLetterTargetArn.replace(/^.*:/, '') ?? '',
    [maxReceiveCount]: String(policy?.maxReceiveCount ?? 5),
  };
}

function toAttributes(
  changed: Record<string, string>,
  values: Record<string, string>,
  queueArn: string,
): Record<string, string> {
  const { [deadLetterQueue]: newTarget, [maxReceiveCount]: newCount, ...attributes } = changed;
  if (newTarget === undefined && newCount === undefined) {
    return attributes;
  }
  const target = values[deadLetterQueue] ?? '';
  const policy = {
    deadLetterTargetArn: queueArn.replace(/[^:]*$/, target),
    maxReceiveCount: Number(values[maxReceiveCount]),
  };
  return { ...attributes, RedrivePolicy: target === '' ? '' : JSON.stringify(policy) };
}
