import type { QueueDetails } from '../../../src/admin/console/shapes.ts';
import { deliver } from '../../api.ts';
import { AttributeFields, readAttributeFields } from '../../parts/attribute-fields.tsx';
import { FormDialog } from '../../parts/dialog.tsx';
import { Field, TextField } from '../../parts/field.tsx';
import { say } from '../../parts/notices.tsx';

export function SendMessage({ queue, onClose }: { queue: QueueDetails; onClose(): void }) {
  const isFifo = queue.type === 'fifo';
  return (
    <FormDialog
      title={`Send a message to ${queue.name}`}
      action="Send"
      isWide
      onClose={onClose}
      onSubmit={async (form) => {
        say(`Sent as ${await deliver('SendMessage', toInput(queue, form))}.`);
        onClose();
      }}
    >
      <TextField label="Body" name="body" required autofocus rows={8} />
      <div class="columns">
        <Field
          label="Message group"
          name="group"
          required={isFifo}
          hint={
            isFifo
              ? 'Its messages are received one after the other.'
              : 'The tenant, for fairness and limits. Optional.'
          }
        />
        {isFifo ? (
          <Field
            label="Deduplication id"
            name="deduplication"
            required={queue.attributes['ContentBasedDeduplication'] !== 'true'}
            hint="The same id within five minutes adds no message."
          />
        ) : (
          <Field
            label="Delay in seconds"
            name="delay"
            type="number"
            min={0}
            hint="Empty: that of the queue."
          />
        )}
      </div>
      <AttributeFields hasPriority={!isFifo} />
    </FormDialog>
  );
}

/** The input of SendMessage. Empty fields are left out. */
function toInput(queue: QueueDetails, form: FormData): Record<string, unknown> {
  const field = (name: string) => String(form.get(name) ?? '') || undefined;
  const delay = field('delay');
  return {
    QueueUrl: queue.url,
    MessageBody: field('body'),
    MessageGroupId: field('group'),
    MessageDeduplicationId: field('deduplication'),
    DelaySeconds: delay === undefined ? undefined : Number(delay),
    MessageAttributes: readAttributeFields(form),
  };
}
