import { useState } from 'preact/hooks';
import type {
  PausedTenant,
  TenantQueues,
} from '../../../src/admin/console/tenants/tenant-shapes.ts';
import { withQuery } from '../../api.ts';
import { plural } from '../../format.ts';
import { useLive } from '../../live.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { missingFrom } from '../../parts/partial.tsx';
import { Failure, Loading } from '../../parts/states.tsx';
import type { TenantTask } from './outcome.tsx';
import { QueueChoice } from './queue-choice.tsx';

const pauseMs = 5000;

interface ResumeDialogProps {
  tenant: PausedTenant;
  task: TenantTask;
  onClose(): void;
}

export function ResumeDialog({ tenant: { name }, task, onClose }: ResumeDialogProps) {
  const { data, error } = useLive<TenantQueues>(
    withQuery('tenants/queues', { paused: name }),
    pauseMs,
  );
  const names = data?.queues.map((queue) => queue.name) ?? [];
  const [chosen, setChosen] = useState<ReadonlySet<string>>();
  const queueNames = names.filter((one) => chosen?.has(one) ?? true);
  return (
    <FormDialog
      title={`Resume ${name}`}
      action={`Resume in ${plural(queueNames.length, 'queue')}`}
      isDisabled={queueNames.length === 0}
      onClose={onClose}
      onSubmit={async () => {
        onClose();
        await task.run({ action: 'resume', name, queueNames, missingDatabases: missingFrom(data) });
      }}
    >
      <p>Its messages will be delivered again immediately.</p>
      {error && <Failure error={error} />}
      <Loading data={data} error={error} />
      <QueueChoice names={names} chosen={new Set(queueNames)} onChange={setChosen} />
    </FormDialog>
  );
}
