import type { History } from '../../../src/admin/console/shapes.ts';
import { formatCount, none } from '../../format.ts';

/** An objective such as 99.9% needs decimals, and rounding up would show a missed one as kept. */
const percent = new Intl.NumberFormat('en', {
  style: 'percent',
  maximumFractionDigits: 2,
  roundingMode: 'floor',
});

export function Objective(objective: NonNullable<History['objective']>) {
  const { within, onTime, late, failed, overdue, shareOnTime, isEstimate } = objective;
  return (
    <p class="totals outcomes">
      <span>
        Finished within {within}: <b>{shareOnTime === null ? none : percent.format(shareOnTime)}</b>
      </span>
      <span>
        <b>{formatCount(onTime)}</b> on time
      </span>
      <span>
        <b>{formatCount(late)}</b> late
      </span>
      <span>
        <b>{formatCount(failed)}</b> failed or expired
      </span>
      <span>
        {isEstimate && overdue > 0 && 'about '}
        <b>{formatCount(overdue)}</b> overdue
      </span>
    </p>
  );
}
