import type { ComponentChildren } from 'preact';
import { useRef } from 'preact/hooks';
import type { QueueDetails } from '../../../src/admin/console/shapes.ts';
import { useFilters } from '../../addresses.ts';
import { useShortcut } from '../../parts/shortcuts.tsx';
import { Switch } from '../../parts/switch.tsx';

const states = { '': 'All', visible: 'Visible', in_flight: 'In flight', delayed: 'Delayed' };

/** A message id or a sequence number. */
const messageName = /^([0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|1[0-9]{19})$/i;

interface MessageFiltersProps {
  queue: QueueDetails;
  children: ComponentChildren;
}

export function MessageFilters({ queue, children }: MessageFiltersProps) {
  const { filters, setFilters } = useFilters();
  const { state = '', newest, group, id } = filters;
  const field = useRef<HTMLInputElement>(null);
  useShortcut('search', () => field.current?.focus());

  /** One field for both: few groups look like a message id. */
  const search = (text: string) => {
    const isMessage = messageName.test(text);
    setFilters({
      id: isMessage ? text.toLowerCase() : undefined,
      group: isMessage ? undefined : text,
      message: undefined,
    });
  };
  return (
    <div class="tools">
      <form
        onSubmit={(event) => {
          event.preventDefault();
          search(field.current?.value.trim() ?? '');
        }}
      >
        <input
          key={id ?? group}
          ref={field}
          type="search"
          name="search"
          aria-label="Message id or message group"
          placeholder={
            queue.type === 'fifo' ? 'Message id or message group' : 'Message id or group'
          }
          defaultValue={id ?? group ?? ''}
          onChange={(event) => search(event.currentTarget.value.trim())}
        />
      </form>
      <Switch
        label="State"
        options={states}
        value={state}
        onChange={(value) => setFilters({ state: value, message: undefined })}
      />
      <Switch
        label="Order"
        options={{ '': 'Oldest first', yes: 'Newest first' }}
        value={newest ?? ''}
        onChange={(value) => setFilters({ newest: value })}
      />
      <span class="grow" />
      {children}
    </div>
  );
}
