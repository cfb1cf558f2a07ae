import type { ComponentChildren } from 'preact';
import { useFilters } from '../../addresses.ts';
import { SearchField } from '../../parts/search.tsx';
import { Switch } from '../../parts/switch.tsx';

const states = { '': 'All', visible: 'Visible', in_flight: 'In flight', delayed: 'Delayed' };

export function MessageFilters({ children }: { children: ComponentChildren }) {
  const { filters, setFilters } = useFilters();
  const { state = '', newest } = filters;
  return (
    <div class="tools">
      <SearchField />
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
