import { useRef, useState } from 'preact/hooks';
import type {
  EditedSchedule,
  Schedule,
  ScheduleFields,
  StoredSchedule,
} from '../../../src/admin/console/schedules/schedule-shapes.ts';
import { call, change, withQuery } from '../../api.ts';
import { formatTime } from '../../format.ts';
import {
  AttributeFields,
  listAttributeFields,
  readAttributeFields,
} from '../../parts/attribute-fields.tsx';
import { FormDialog } from '../../parts/dialog.tsx';
import { useEdits } from '../../parts/edits.ts';
import { Choice, Field, TextField } from '../../parts/field.tsx';
import { say } from '../../parts/notices.tsx';
import { QueueField } from '../../parts/queue-field.tsx';
import { Failure, Loading } from '../../parts/states.tsx';
import { useUncached } from '../../parts/uncached.ts';
import { useCan } from '../../session.ts';
import { CronFields, SendAtField } from './timing-fields.tsx';
import {
  describeAttributes,
  type FieldName,
  keepUntouched,
  labels,
  type ScheduleEdits,
  toValues,
} from './values.ts';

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

const blank: ScheduleFields = {};

/** The fields that belong to each choice of a target and of a timing. */
const fieldsOf: Record<string, FieldName[]> = {
  queue: ['queueName'],
  topic: ['topicName', 'subject'],
  cron: ['cron', 'timeZone', 'missedRuns'],
  once: ['sendAt'],
};

interface Choices {
  kind: string;
  repeats: string;
}

export function ScheduleEditor({ schedule, onWarnings, onClose }: EditorProps) {
  const key = { name: schedule?.name, database: schedule?.database ?? undefined };
  const path = schedule && withQuery('schedules/fields', key);
  const { data, error } = useUncached<EditedSchedule>(path);
  const stored = data ?? blank;
  const isLoaded = !schedule || data !== undefined;
  const kinds = useTargetKinds();
  const [chosen, setChosen] = useState<Partial<Choices>>({});
  const choices: Choices = {
    kind: stored.topicName || !kinds['queue'] ? 'topic' : 'queue',
    repeats: stored.sendAt ? 'once' : 'cron',
    ...chosen,
  };
  const hidden = Object.entries(fieldsOf).flatMap(([choice, names]): string[] =>
    Object.values(choices).includes(choice) ? [] : names,
  );
  const edits = useEdits({
    stored,
    read: async () => (path ? await call<ScheduleFields>('GET', path) : blank),
    toValues,
    labels: () =>
      Object.fromEntries(Object.entries(labels).filter(([name]) => !hidden.includes(name))),
    tidy: (value, name) => (name === 'messageBody' ? value : value.trim()),
  });

  async function write(
    form: FormData,
    { sendAt, messageAttributes, ...texts }: Partial<Record<FieldName, string>>,
    latest: ScheduleFields,
  ): Promise<void> {
    const name = schedule?.name ?? String(form.get('scheduleName')).trim();
    const { nextRunAt, warnings } = await change<StoredSchedule>(
      schedule ? 'schedules/update' : 'schedules/create',
      {
        ...key,
        name,
        ...texts,
        ...(sendAt && { sendAt: new Date(sendAt).toISOString() }),
        ...(messageAttributes !== undefined && {
          messageAttributes: keepUntouched(readAttributeFields(form), latest.messageAttributes),
        }),
      },
    );
    const next =
      schedule?.status === 'paused' ? 'It is still paused.' : `Next run: ${formatTime(nextRunAt)}.`;
    say(`${schedule ? 'Saved' : 'Created'} ${name}. ${next}`);
    onWarnings(warnings.map((warning) => `${name}: ${warning}`));
    onClose();
  }

  return (
    <>
      <FormDialog
        title={schedule ? `Edit ${schedule.name}` : 'Create a schedule'}
        action={schedule ? 'Save' : 'Create schedule'}
        isWide
        isDisabled={!isLoaded}
        onClose={onClose}
        onSubmit={(form) => edits.save((changes, latest) => write(form, changes, latest))}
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
        {data?.isDeclared && (
          <p class="notice warning">
            This schedule is declared in code, so the next deploy will undo your changes. Make them
            in the job's definition or the queues file too.
          </p>
        )}
        {error && <Failure error={error} />}
        {schedule && <Loading data={data} error={error} />}
        {isLoaded && (
          <Fields
            edits={edits}
            attributes={stored.messageAttributes}
            choices={choices}
            onChoose={(choice) => setChosen({ ...chosen, ...choice })}
          />
        )}
      </FormDialog>
      {edits.dialog}
    </>
  );
}

interface FieldsProps {
  edits: ScheduleEdits;
  attributes: ScheduleFields['messageAttributes'];
  choices: Choices;
  onChoose(choice: Partial<Choices>): void;
}

function Fields({ edits, attributes, choices: { kind, repeats }, onChoose }: FieldsProps) {
  const { field } = edits;
  const inside = useRef<HTMLDivElement>(null);
  const noteAttributes = () => {
    const form = new FormData(inside.current?.closest('form') ?? undefined);
    edits.set('messageAttributes', describeAttributes(listAttributeFields(form)));
  };
  // Typing in a field settles the choice that shows it, so that another user's change cannot hide the edit.
  return (
    <>
      <div class="columns" ref={inside}>
        <Choice
          label="Sends to"
          options={useTargetKinds()}
          value={kind}
          onChange={(event) => onChoose({ kind: event.currentTarget.value })}
        />
        <div onInput={() => onChoose({ kind })}>
          {kind === 'queue' ? (
            <QueueField
              label={labels.queueName}
              name="queueName"
              value={edits.values.queueName}
              onChange={(name) => edits.set('queueName', name)}
            />
          ) : (
            <Field label={labels.topicName} name="topicName" required {...field('topicName')} />
          )}
        </div>
        <Choice
          label="Runs"
          options={{ cron: 'Repeatedly', once: 'Once' }}
          value={repeats}
          onChange={(event) => onChoose({ repeats: event.currentTarget.value })}
        />
      </div>
      <div class="fields inner" onInput={() => onChoose({ repeats })}>
        {repeats === 'cron' ? <CronFields field={field} /> : <SendAtField field={field} />}
      </div>
      <TextField
        label={labels.messageBody}
        name="messageBody"
        required
        rows={4}
        {...field('messageBody')}
      />
      <div class="columns">
        <Field
          label={labels.messageGroupId}
          name="messageGroupId"
          {...field('messageGroupId')}
          hint="Required for a FIFO queue or topic."
        />
        {kind === 'topic' && <Field label={labels.subject} name="subject" {...field('subject')} />}
      </div>
      <div class="fields inner" onInput={noteAttributes}>
        <AttributeFields
          key={edits.seen('messageAttributes')}
          hasPriority
          initial={attributes}
          moreTypes={kind === 'topic' ? { 'String.Array': 'String.Array, in JSON' } : {}}
          onRemove={() => setTimeout(noteAttributes)}
        />
      </div>
    </>
  );
}
