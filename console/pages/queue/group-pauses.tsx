import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { PausedGroups } from '../../../src/admin/console/shapes.ts';
import { groupPauseActions } from '../../../src/admin/console/tenants/tenant-rules.ts';
import { tenantsAddress } from '../../addresses.ts';
import { formatTime } from '../../format.ts';
import { useLive } from '../../live.ts';
import { CutShort } from '../../parts/cut-short.tsx';
import { FormDialog } from '../../parts/dialog.tsx';
import { Choice } from '../../parts/field.tsx';
import { useCan } from '../../session.ts';
import { changePause, retentionOutlook } from './pause.tsx';
import type { TabProps } from './tab.ts';

export type Pause = PausedGroups['groups'][number];

interface Chosen {
  action: 'Pause' | 'Resume';
  messageGroupId: string;
}

interface GroupPauses {
  pauses: ReadonlyMap<string, Pause>;
  /** These two are null for a user who may not pause. */
  heading: VNode | null;
  cell(messageGroupId: string): VNode | null;
  /** Says if there are more paused groups than `pauses` has. */
  footnote: VNode;
  /** It belongs outside the table, because a group's row can disappear while it is open. */
  dialog: VNode | null;
}

const pauseMs = 3000;
export const pauseDurations = {
  300: '5 minutes',
  3600: '1 hour',
  86400: '1 day',
  '': 'Until resumed',
};

/** Returns the paused groups of a queue, and the parts of a table with which to pause and resume them. */
export function useGroupPauses({ queue }: TabProps): GroupPauses {
  const { data } = useLive<PausedGroups>(
    `queues/${encodeURIComponent(queue.name)}/paused-groups`,
    pauseMs,
  );
  const mayPause = useCan(queue)(...groupPauseActions);
  const [chosen, setChosen] = useState<Chosen>();
  const pauses = new Map(data?.groups.map((pause) => [pause.messageGroupId, pause]));
  return {
    pauses,
    heading: mayPause ? (
      <th scope="col" class="number">
        Deliveries
      </th>
    ) : null,
    cell(messageGroupId) {
      const action = pauses.has(messageGroupId) ? 'Resume' : 'Pause';
      return mayPause ? (
        <td class="number">
          <button
            type="button"
            aria-label={`${action}: ${messageGroupId}`}
            onClick={() => setChosen({ action, messageGroupId })}
          >
            {action}
          </button>
        </td>
      ) : null;
    },
    footnote: (
      <CutShort
        list={{ rows: data?.groups ?? [], hasMore: data?.hasMore ?? false }}
        of="paused groups"
      >
        A group without a mark may be paused too. Search for it under{' '}
        <a href={tenantsAddress()}>Tenants</a>.
      </CutShort>
    ),
    dialog: chosen ? (
      <GroupDialog queue={queue} {...chosen} onClose={() => setChosen(undefined)} />
    ) : null,
  };
}

export function describePause({ pausedBy, pausedUntil }: Pause): string {
  return `paused by ${pausedBy}${pausedUntil === null ? '' : ` until ${formatTime(pausedUntil)}`}`;
}

function GroupDialog({
  queue,
  action,
  messageGroupId,
  onClose,
}: TabProps & Chosen & { onClose(): void }) {
  return (
    <FormDialog
      title={`${action} ${messageGroupId}`}
      action={`${action} group`}
      onClose={onClose}
      onSubmit={async (form) => {
        const seconds = Number(form.get('seconds')) || undefined;
        await changePause(queue.name, action, { messageGroupId, seconds });
        onClose();
      }}
    >
      {action === 'Resume' ? (
        <p>Consumers will receive the messages of this group again immediately.</p>
      ) : (
        <>
          <p>
            Consumers will receive no messages of this group, but can finish those they have. Sends
            still work. {retentionOutlook(queue)}
          </p>
          <Choice label="Duration" name="seconds" options={pauseDurations} initial="" />
        </>
      )}
    </FormDialog>
  );
}
