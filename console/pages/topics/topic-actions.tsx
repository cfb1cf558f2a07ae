import { useContext, useState } from 'preact/hooks';
import type { SubscriptionSummary, TopicPage } from '../../../src/admin/topics/shapes.ts';
import { useFilters } from '../../addresses.ts';
import { act } from '../../api.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { say } from '../../parts/notices.tsx';
import { SessionContext, useCan } from '../../session.ts';
import { Publish } from './publish.tsx';
import { disallowTopic } from './queue-policy.ts';
import { Subscribe } from './subscribe.tsx';

export function TopicActions(props: { name: string; topic: TopicPage }) {
  const [open, setOpen] = useState<'subscribe' | 'publish'>();
  const { setFilters } = useFilters();
  const can = useCan(props.topic);
  const close = () => setOpen(undefined);
  const show = (dialog: typeof open) => {
    // Otherwise the page follows the first topic of the list, and a change of order would close the dialog.
    setFilters({ topic: props.name });
    setOpen(dialog);
  };
  return (
    <div class="head-actions">
      {can('sns:Subscribe') && (
        <button type="button" onClick={() => show('subscribe')}>
          Subscribe a queue
        </button>
      )}
      {can('sns:Publish') && (
        <button type="button" onClick={() => show('publish')}>
          Publish a message
        </button>
      )}
      {open === 'subscribe' && <Subscribe {...props} onClose={close} />}
      {open === 'publish' && <Publish {...props} onClose={close} />}
    </div>
  );
}

export function UnsubscribeButton({ subscription }: { subscription: SubscriptionSummary }) {
  const { queueName, subscriptionArn, filterPolicy, deadLetterQueueName } = subscription;
  const session = useContext(SessionContext);
  const canSetPolicies = useCan()('SetQueueAttributes');
  const mayHaveStatement = session?.userName && session.accountId === subscription.queueAccountId;
  const [isOpen, setIsOpen] = useState(false);
  const close = () => setIsOpen(false);
  return (
    <>
      <button type="button" aria-label={`Unsubscribe ${queueName}`} onClick={() => setIsOpen(true)}>
        Unsubscribe
      </button>
      {isOpen && (
        <FormDialog
          title={`Unsubscribe ${queueName}`}
          action="Unsubscribe"
          isDangerous
          onClose={close}
          onSubmit={async (form) => {
            await act('Unsubscribe', { SubscriptionArn: subscriptionArn });
            const topicName = subscriptionArn.split(':')[5] ?? '';
            const names = [queueName, deadLetterQueueName].filter((name) => name !== null);
            // The dialog goes with the subscription's row, so it could not show an error.
            const note = form.has('disallow')
              ? await disallowTopic(topicName, names).then(
                  () => '',
                  (error: Error) => ` A policy may still allow the topic. ${error.message}`,
                )
              : '';
            say(`Unsubscribed ${queueName}.${note}`);
            close();
          }}
        >
          <p>The queue keeps its messages, but gets no more from this topic.</p>
          {filterPolicy !== null && (
            <p>
              Its filter will be deleted: <code>{filterPolicy}</code>
            </p>
          )}
          {mayHaveStatement && canSetPolicies && (
            <label class="choice">
              <input type="checkbox" name="disallow" defaultChecked />
              Remove the statement that subscribing adds to a queue's policy
            </label>
          )}
        </FormDialog>
      )}
    </>
  );
}
