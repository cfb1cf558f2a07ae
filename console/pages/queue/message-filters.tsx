import type { ComponentChildren } from 'preact';
import { useFilters } from '../../addresses.ts';
import { SearchField } from '../../parts/search.tsx';
import { Switch } from '../../parts/switch.tsx';
import { TimeRange } from './time-range.tsx';

const states = {
  '': 'All',
  visible: 'Visible',
  in_flight: 'In flight',
  retrying: 'Retrying',
  delayed: 'Delayed',
};
const outcomes = { '': 'All', deleted: 'Deleted', discarded: 'Discarded', expired: 'Expired' };

interface MessageFiltersProps {
  isArchive: boolean;
  isNewestFirst: boolean;
  /** Otherwise messages are listed in the order in which they become visible. */
  isByAge: boolean;
  children: ComponentChildren;
}

export function MessageFilters({
  isArchive,
  isNewestFirst,
  isByAge,
  children,
}: MessageFiltersProps) {
  const { filters, setFilters } = useFilters();
  const { state = '' } = filters;
  return (
    <div class="tools">
      <SearchField />
      <TimeRange isArchive={isArchive} />
      <Switch
        label={isArchive ? 'Outcome' : 'State'}
        options={isArchive ? outcomes : states}
        value={state}
        onChange={(value) => setFilters({ state: value, message: undefined })}
      />
      <Switch
        label="Order"
        options={
          isByAge
            ? { no: 'Oldest first', yes: 'Newest first' }
            : { no: 'Front of queue', yes: 'Back of queue' }
        }
        value={isNewestFirst ? 'yes' : 'no'}
        onChange={(value) => setFilters({ newest: value })}
      />
      <span class="grow" />
      {children}
    </div>
  );
}
