import { useState } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import { queueAddress } from '../addresses.ts';
import { actAnew } from '../api.ts';
import { FormDialog } from '../parts/dialog.tsx';
import { Choice, Field } from '../parts/field.tsx';

export function CreateQueue({ onClose }: { onClose(): void }) {
  const [type, setType] = useState('standard');
  const [name, setName] = useState('');
  const { route } = useLocation();
  const isFifo = type === 'fifo';
  const fullName = isFifo && !name.endsWith('.fifo') ? `${name}.fifo` : name;
  return (
    <FormDialog
      title="Create a queue"
      action="Create queue"
      onClose={onClose}
      onSubmit={async () => {
        await actAnew(
          'CreateQueue',
          {
            QueueName: fullName,
            Attributes: isFifo ? { FifoQueue: 'true', ContentBasedDeduplication: 'true' } : {},
          },
          () => `A queue named ${fullName} already exists.`,
        );
        onClose();
        route(queueAddress(fullName, 'settings'));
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
          standard: 'Standard: any visible message may be received',
          fifo: 'FIFO: in order within each message group, no duplicates',
        }}
      />
    </FormDialog>
  );
}
