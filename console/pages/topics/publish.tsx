import type { TopicPage } from '../../../src/admin/topics/shapes.ts';
import { deliver } from '../../api.ts';
import { AttributeFields, readAttributeFields } from '../../parts/attribute-fields.tsx';
import { FormDialog } from '../../parts/dialog.tsx';
import { Field, TextField } from '../../parts/field.tsx';
import { say } from '../../parts/notices.tsx';

interface PublishProps {
  name: string;
  topic: TopicPage;
  onClose(): void;
}

export function Publish({ name, topic, onClose }: PublishProps) {
  async function publish(form: FormData): Promise<void> {
    const field = (key: string) => form.get(key) || undefined;
    const messageId = await deliver('Publish', {
      TopicArn: topic.topicArn,
      Message: field('message'),
      Subject: field('subject'),
      MessageGroupId: field('group'),
      MessageDeduplicationId: field('deduplication'),
      MessageAttributes: readAttributeFields(form),
    });
    say(`Published as ${messageId}.`);
    onClose();
  }

  return (
    <FormDialog
      title={`Publish a message to ${name}`}
      action="Publish"
      isWide
      onClose={onClose}
      onSubmit={publish}
    >
      <TextField label="Body" name="message" required autofocus rows={8} />
      <div class="columns">
        <Field label="Subject" name="subject" hint="Optional. Raw deliveries omit it." />
        <Field
          label="Message group"
          name="group"
          required={topic.isFifo}
          hint={
            topic.isFifo ? 'Its messages stay in order.' : 'Optional. The tenant, for fair queues.'
          }
        />
        {topic.isFifo && (
          <Field
            label="Deduplication ID"
            name="deduplication"
            hint="Optional if the topic deduplicates by content."
          />
        )}
      </div>
      <AttributeFields
        hasPriority={!topic.isFifo}
        moreTypes={{ 'String.Array': 'String.Array, in JSON' }}
      />
    </FormDialog>
  );
}
