import { useState } from 'preact/hooks';
import { useFilters } from '../../addresses.ts';
import { actAnew } from '../../api.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { Choice, Field } from '../../parts/field.tsx';

export function CreateTopic({ onClose }: { onClose(): void }) {
  const [type, setType] = useState('standard');
  const [name, setName] = useState('');
  const { setFilters } = useFilters();
  const isFifo = type === 'fifo';
  const trimmed = name.trim();
  const fullName = isFifo && !trimmed.endsWith('.fifo') ? `${trimmed}.fifo` : trimmed;
  return (
    <FormDialog
      title="Create a topic"
      action="Create topic"
      onClose={onClose}
      onSubmit={async () => {
        await actAnew(
          'CreateTopic',
          {
            Name: fullName,
            Attributes: isFifo ? { FifoTopic: 'true', ContentBasedDeduplication: 'true' } : {},
          },
          () => `A topic named ${fullName} already exists.`,
        );
        onClose();
        setFilters({ prefix: undefined, topic: fullName });
      }}
    >
      <Field
        label="Name"
        required
        autofocus
        value={name}
        onInput={(event) => setName(event.currentTarget.value)}
        hint={
          isFifo && name !== ''
            ? `It will be ${fullName}.`
            : 'Letters, digits, hyphens and underscores.'
        }
      />
      <Choice
        label="Type"
        value={type}
        onChange={(event) => setType(event.currentTarget.value)}
        options={{
          standard: 'Standard: for standard queues',
          fifo: 'FIFO: in order within each message group, no duplicates',
        }}
      />
    </FormDialog>
  );
}
