import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type {
  Schedule,
  ScheduleFields,
  StoredSchedule,
} from '../../../src/admin/console/schedule-shapes.ts';
import { change, withQuery } from '../../api.ts';
import { formatTime } from '../../format.ts';
import { useLive } from '../../live.ts';
import { AttributeFields, readAttributeFields } from '../../parts/attribute-fields.tsx';
import { FormDialog } from '../../parts/dialog.tsx';
import { Choice, Field, TextField } from '../../parts/field.tsx';
import { say } from '../../parts/notices.tsx';
import { QueueField } from '../../parts/queue-field.tsx';
import { Failure, Loading } from '../../parts/states.tsx';
import { useCan } from '../../session.ts';
import { CronFields, SendAtField } from './timing-fields.tsx';

interface EditorProps {
  /** Undefined to create one. */
  schedule: Schedule | undefined;
  onWarnings(warnings: string[]): void;
  onClose(): void;
}

/** Returns the kinds of target for which the user may create a schedule. */
export function useTargetKinds(): Record<string, string> {
  const can = useCan();
  return {
    ...(can('SetQueueAttributes', 'SendMessage') && { queue: 'A queue' }),
    ...(can('sns:SetTopicAttributes', 'sns:Publish') && { topic: 'A topic' }),
  };
}

export function ScheduleEditor({ schedule, onWarnings, onClose }: EditorProps) {
  const { data, error } = useLive<ScheduleFields>(
    schedule &&
      withQuery('schedules/fields', {
        name: schedule.name,
        database: schedule.database ?? undefined,
      }),
  );
  const initial = schedule ? data : {};
  // Inputs normalize line breaks and round times, so changes are measured against what the form first held.
  const opened = useRef<Record<string, unknown>>({});

  async function save(form: FormData): Promise<void> {
    const name = schedule?.name ?? String(form.get('scheduleName')).trim();
    const fields = Object.entries(readForm(form)).filter(([field, value]) =>
      schedule
        ? JSON.stringify(value) !== JSON.stringify(opened.current[field] ?? '')
        : value !== '',
    );
    const changes = Object.fromEntries(fields);
    // Attributes are saved together, so the untouched ones need their stored line breaks back.
    const edited = (changes['messageAttributes'] ?? {}) as Record<string, unknown>;
    const shown = (opened.current['messageAttributes'] ?? {}) as Record<string, unknown>;
    for (const [attribute, stored] of Object.entries(initial?.messageAttributes ?? {})) {
      if (JSON.stringify(edited[attribute]) === JSON.stringify(shown[attribute])) {
        edited[attribute] = stored;
      }
    }
    const { nextRunAt, warnings } = await change<StoredSchedule>(
      schedule ? 'schedules/update' : 'schedules/create',
      { name, database: schedule?.database ?? undefined, ...changes },
    );
    const next =
      schedule?.status === 'paused' ? 'It is still paused.' : `Next run: ${formatTime(nextRunAt)}.`;
    say(`${schedule ? 'Saved' : 'Created'} ${name}. ${next}`);
    onWarnings(warnings.map((warning) => `${name}: ${warning}`));
    onClose();
  }

  return (
    <FormDialog
      title={schedule ? `Edit ${schedule.name}` : 'Create a schedule'}
      action={schedule ? 'Save' : 'Create schedule'}
      isWide
      isDisabled={initial === undefined}
      onClose={onClose}
      onSubmit={save}
    >
      {!schedule && (
        <Field
          label="Schedule name"
          name="scheduleName"
          required
          autofocus
          maxLength={256}
          pattern=".*\S.*"
          title="A name needs more than spaces."
        />
      )}
      {error && <Failure error={error} />}
      <Loading data={initial} error={error} />
      {initial && (
        <Fields
          initial={initial}
          onShown={(form) => {
            opened.current = readForm(form);
          }}
        />
      )}
    </FormDialog>
  );
}

function Fields({ initial, onShown }: { initial: ScheduleFields; onShown(form: FormData): void }) {
  const kinds = useTargetKinds();
  const [kind, setKind] = useState(initial.topicName || !kinds['queue'] ? 'topic' : 'queue');
  const [repeats, setRepeats] = useState(initial.sendAt ? 'once' : 'cron');
  const inside = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => onShown(new FormData(inside.current?.closest('form') ?? undefined)), []);
  return (
    <>
      <div class="columns" ref={inside}>
        <Choice
          label="Sends to"
          options={kinds}
          value={kind}
          onChange={(event) => setKind(event.currentTarget.value)}
        />
        {kind === 'queue' ? (
          <QueueField label="Queue" name="queueName" defaultValue={initial.queueName ?? ''} />
        ) : (
          <Field label="Topic" name="topicName" required defaultValue={initial.topicName} />
        )}
        <Choice
          label="Runs"
          options={{ cron: 'Repeatedly', once: 'Once' }}
          value={repeats}
          onChange={(event) => setRepeats(event.currentTarget.value)}
        />
      </div>
      {repeats === 'cron' ? <CronFields initial={initial} /> : <SendAtField initial={initial} />}
      <TextField
        label="Body"
        name="messageBody"
        required
        rows={4}
        defaultValue={initial.messageBody}
      />
      <div class="columns">
        <Field
          label="Message group"
          name="messageGroupId"
          defaultValue={initial.messageGroupId}
          hint="Required for a FIFO queue or topic."
        />
        {kind === 'topic' && (
          <Field label="Subject" name="subject" defaultValue={initial.subject} />
        )}
      </div>
      <AttributeFields
        hasPriority
        initial={initial.messageAttributes}
        moreTypes={kind === 'topic' ? { 'String.Array': 'String.Array, in JSON' } : {}}
      />
    </>
  );
}

const textFields = [
  'queueName',
  'topicName',
  'cron',
  'timeZone',
  'missedRuns',
  'messageBody',
  'messageGroupId',
  'subject',
];

/** Returns the fields that the form currently shows. */
function readForm(form: FormData): Record<string, unknown> {
  const sendAt = form.get('sendAt');
  return {
    ...Object.fromEntries(
      textFields.filter((name) => form.has(name)).map((name) => [name, form.get(name)]),
    ),
    ...(sendAt && { sendAt: new Date(String(sendAt)).toISOString() }),
    messageAttributes: readAttributeFields(form),
  };
}
