import { useState } from 'preact/hooks';
import type { QueueDetails } from '../../../src/admin/console/shapes.ts';
import { act } from '../../api.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { Choice, Field, TextField } from '../../parts/field.tsx';
import { say } from '../../parts/notices.tsx';

const dataTypes = { String: 'String', Number: 'Number', Binary: 'Binary, in base64' };

export function SendMessage({ queue, onClose }: { queue: QueueDetails; onClose(): void }) {
  const [attributeKeys, setAttributeKeys] = useState<number[]>([]);
  const isFifo = queue.type === 'fifo';
  return (
    <FormDialog
      title={`Send a message to ${queue.name}`}
      action="Send"
      isWide
      onClose={onClose}
      onSubmit={async (form) => {
        const { MessageId } = await act<{ MessageId: string }>('SendMessage', toInput(queue, form));
        say(`Sent as ${MessageId}.`);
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
              : 'The tenant, for fair queues. Optional.'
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
      {attributeKeys.map((key) => (
        <fieldset key={key} class="attribute">
          <legend>Attribute</legend>
          <Field label="Name" name="name" required />
          <Choice label="Type" name="type" options={dataTypes} />
          <Field label="Value" name="value" required />
          <button
            type="button"
            class="plain"
            onClick={() => setAttributeKeys(attributeKeys.filter((other) => other !== key))}
          >
            Remove
          </button>
        </fieldset>
      ))}
      <button
        type="button"
        onClick={() => setAttributeKeys([...attributeKeys, (attributeKeys.at(-1) ?? 0) + 1])}
      >
        Add an attribute
      </button>
    </FormDialog>
  );
}

/** The input of SendMessage. Empty fields are left out. */
function toInput(queue: QueueDetails, form: FormData): Record<string, unknown> {
  const field = (name: string) => String(form.get(name) ?? '') || undefined;
  const delay = field('delay');
  const all = (name: string) => form.getAll(name).map(String);
  const [types, values] = [all('type'), all('value')];
  const attributes = all('name').map((name, index) => {
    const DataType = types[index];
    const value = values[index];
    return [
      name,
      DataType === 'Binary' ? { DataType, BinaryValue: value } : { DataType, StringValue: value },
    ];
  });
  return {
    QueueUrl: queue.url,
    MessageBody: field('body'),
    MessageGroupId: field('group'),
    MessageDeduplicationId: field('deduplication'),
    DelaySeconds: delay === undefined ? undefined : Number(delay),
    MessageAttributes: Object.fromEntries(attributes),
  };
}
