import { useState } from 'preact/hooks';
import type { PolicyAnswer } from '../../../src/admin/console/shapes.ts';
import { ApiError, act, call } from '../../api.ts';
import { useEdits } from '../../parts/edits.ts';
import { Choice, Field, TextField } from '../../parts/field.tsx';
import { say } from '../../parts/notices.tsx';
import { Failure } from '../../parts/states.tsx';
import { useTask } from '../../parts/task.ts';
import { useCan } from '../../session.ts';
import { nameDraft, readAgain, SettingsForm } from './settings-form.tsx';
import type { TabProps } from './tab.ts';

/** A policy to begin with: one user of the account may send. */
function examplePolicy(arn: string): string {
  const accountId = arn.split(':')[4];
  const statement = {
    Sid: 'Senders',
    Effect: 'Allow',
    Principal: { AWS: `arn:aws:iam::${accountId}:user/alice` },
    Action: 'sqs:SendMessage',
    Resource: arn,
  };
  return JSON.stringify({ Version: '2012-10-17', Statement: [statement] }, null, 2);
}

function indent(policy: string): string {
  return policy === '' ? '' : JSON.stringify(JSON.parse(policy), null, 2);
}

/** Returns a text that is the same for a policy as it was typed, and as the form shows it after a save. */
function ignoreLayout(policy: string): string {
  try {
    return indent(policy);
  } catch {
    return policy;
  }
}

/**
 * SQS says only that a policy is invalid. The browser knows where its JSON breaks.
 * @throws {ApiError}
 */
function requireJson(policy: string): void {
  try {
    indent(policy);
  } catch (error) {
    throw new ApiError(400, 'InvalidAttributeValue', `The policy is not valid JSON. ${error}`);
  }
}

export function PolicyForm({ queue }: TabProps) {
  const canChange = useCan(queue)('SetQueueAttributes');
  const edits = useEdits({
    draftName: nameDraft(queue, 'policy'),
    stored: queue,
    read: () => readAgain(queue),
    toValues: ({ attributes }) => ({ Policy: indent(attributes['Policy'] ?? '') }),
    labels: () => ({ Policy: 'Policy' }),
    toDestruction: ({ Policy }) =>
      Policy === '' ? { queueName: queue.name, change: 'remove-policy' } : undefined,
  });
  const isEmpty = edits.values.Policy === '';
  return (
    <section>
      <h2>Policy</h2>
      <SettingsForm
        edits={edits}
        action="Save policy"
        canChange={canChange}
        write={async ({ Policy = '' }) => {
          requireJson(Policy);
          await act('SetQueueAttributes', { QueueUrl: queue.url, Attributes: { Policy } });
          say(Policy === '' ? 'The policy is removed.' : 'The policy is saved.');
        }}
        moreButtons={
          isEmpty && (
            <button type="button" onClick={() => edits.set('Policy', examplePolicy(queue.arn))}>
              Begin with an example
            </button>
          )
        }
      >
        <TextField
          label="Who may do what with this queue"
          class="code"
          rows={isEmpty ? 3 : 14}
          readOnly={!canChange}
          {...edits.field('Policy')}
          hint="Empty: only what the policies of access keys allow."
        />
      </SettingsForm>
      {queue.allowedActions.includes('SetQueueAttributes') && (
        <Explanation
          queueName={queue.name}
          policy={edits.values.Policy.trim()}
          isEdited={edits.hasChanges}
        />
      )}
    </section>
  );
}

const actions = [
  'SendMessage',
  'ReceiveMessage',
  'DeleteMessage',
  'ChangeMessageVisibility',
  'GetQueueAttributes',
  'SetQueueAttributes',
  'PurgeQueue',
  'DeleteQueue',
];

interface ExplanationProps {
  queueName: string;
  /** As the form shows it. */
  policy: string;
  isEdited: boolean;
}

/** Asks the server what it would decide, and by which statement. */
function Explanation({ queueName, policy, isEdited }: ExplanationProps) {
  const [key, setKey] = useState('');
  const [action, setAction] = useState('SendMessage');
  const [answered, setAnswered] = useState<PolicyAnswer & { question: string }>();
  const { run, isRunning, error } = useTask();
  // An answer is shown only beside its own question, even if it arrives late.
  const question = JSON.stringify([key, action, ignoreLayout(policy), isEdited]);
  const answer = answered?.question === question ? answered : undefined;
  const ask = async (): Promise<void> => {
    setAnswered(undefined);
    requireJson(policy);
    const given = await call<PolicyAnswer>('POST', 'policy/explain', {
      accessKeyId: key.trim() || null,
      action,
      queue: queueName,
      policy: isEdited ? policy : undefined,
    });
    setAnswered({ ...given, question });
  };
  return (
    <form
      class="explanation"
      onSubmit={(event) => {
        event.preventDefault();
        void run(ask);
      }}
    >
      <h3>Would a request be allowed?</h3>
      <div class="row">
        <Field
          label="Access key id"
          placeholder="without a signature"
          value={key}
          onInput={(event) => setKey(event.currentTarget.value)}
        />
        <Choice
          label="Action"
          value={action}
          onChange={(event) => setAction(event.currentTarget.value)}
          options={Object.fromEntries(actions.map((action) => [action, action]))}
        />
        <button type="submit" disabled={isRunning}>
          Ask
        </button>
      </div>
      <p class="hint">The request is assumed to come from your address.</p>
      {error && <Failure error={error} />}
      {answer && (
        <p class={answer.isAllowed ? 'good' : 'dead'} role="status">
          {isEdited && 'With your unsaved edits: '}
          {answer.explanation}
        </p>
      )}
    </form>
  );
}
