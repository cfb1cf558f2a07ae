import type {
  EditedSchedule,
  Schedule,
  ScheduleAction,
} from '../../../src/admin/console/schedules/schedule-shapes.ts';
import { change, withQuery } from '../../api.ts';
import { useLive } from '../../live.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { say } from '../../parts/notices.tsx';

export interface ChosenAction {
  schedule: Schedule;
  action: ScheduleAction;
}

const wording: Record<ScheduleAction, Record<'label' | 'done' | 'recurring' | 'once', string>> = {
  pause: {
    label: 'Pause',
    done: 'Paused',
    recurring: 'Runs that fall due while the schedule is paused are skipped.',
    once: 'The message is not sent until you resume the schedule.',
  },
  resume: {
    label: 'Resume',
    done: 'Resumed',
    recurring: 'The schedule continues with its next run.',
    once: 'If its time has passed, the message is sent immediately.',
  },
  send: {
    label: 'Send now',
    done: 'Sent',
    recurring: 'This sends an extra message. The next run does not change.',
    once: 'This sends the message now instead of at its time, and removes the schedule.',
  },
  delete: {
    label: 'Delete',
    done: 'Deleted',
    recurring: 'The schedule sends no more messages. Those that it has sent stay in their queues.',
    once: 'The message will never be sent.',
  },
};

interface ActionButtonsProps {
  schedule: Schedule;
  onChoose(chosen: ChosenAction): void;
  onEdit(): void;
}

export function ActionButtons({ schedule, onChoose, onEdit }: ActionButtonsProps) {
  const actions = [schedule.status === 'paused' ? 'resume' : 'pause', 'send', 'delete'] as const;
  return (
    <div>
      {schedule.allowedTasks.includes('edit') && (
        <button type="button" aria-label={`Edit: ${schedule.name}`} onClick={onEdit}>
          Edit
        </button>
      )}
      {actions
        .filter((action) => schedule.allowedTasks.includes(action))
        .map((action, index) => (
          <button
            key={index}
            type="button"
            aria-label={`${wording[action].label}: ${schedule.name}`}
            onClick={() => onChoose({ schedule, action })}
          >
            {wording[action].label}
          </button>
        ))}
    </div>
  );
}

export function ActionDialog({ schedule, action, onClose }: ChosenAction & { onClose(): void }) {
  const { name, database, cron } = schedule;
  const { label, done, recurring, once } = wording[action];
  const key = { name, database: database ?? undefined };
  const isAsked = action === 'delete' && schedule.allowedTasks.includes('edit');
  const { data } = useLive<EditedSchedule>(
    isAsked ? withQuery('schedules/fields', key) : undefined,
  );
  return (
    <FormDialog
      title={`${label}: ${name}`}
      action={label}
      isDangerous={action === 'delete'}
      onClose={onClose}
      onSubmit={async () => {
        await change(`schedules/${action}`, key);
        say(`${done} ${name}.`);
        onClose();
      }}
    >
      <p>{cron === null ? once : recurring}</p>
      {data?.isDeclared && (
        <p class="notice warning">
          This schedule is declared in code, so the next deploy will create it again. A pause
          outlasts a deploy.
        </p>
      )}
    </FormDialog>
  );
}
