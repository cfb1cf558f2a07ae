import type { Schedule } from '../../../src/admin/console/schedules/schedule-shapes.ts';
import { messageAddress } from '../../addresses.ts';
import { phaseNames } from '../../phases.ts';

/** What has become of a schedule's last run, and of an earlier one whose failure that would hide. */
export function RunOutcome({ schedule }: { schedule: Schedule }) {
  const { queueName, lastRunPhase, lastRunMessageId, failedRunMessageId } = schedule;
  if (queueName === null || lastRunPhase === null) {
    return null;
  }
  const link = (messageId: string | null, text: string) =>
    messageId === null ? text : <a href={messageAddress(queueName, messageId)}>{text}</a>;
  const phase = lastRunPhase === 'dead_lettered' ? 'failed' : lastRunPhase;
  return (
    <div>
      {phase === 'unknown' ? (
        <span class="muted">Outcome not kept</span>
      ) : (
        <span class="state" data-phase={phase}>
          {link(lastRunMessageId, phaseNames[phase])}
        </span>
      )}
      {schedule.hasEarlierFailure && (
        <small class="dead">{link(failedRunMessageId, 'An earlier run failed')}</small>
      )}
    </div>
  );
}
