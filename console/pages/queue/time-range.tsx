import { useState } from 'preact/hooks';
import { useFilters } from '../../addresses.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { Field } from '../../parts/field.tsx';

/** The URL holds UTC, so that a link means the same everywhere. The fields show local time. */
function toLocal(time: string | undefined): string {
  const date = new Date(time ?? '');
  return Number.isNaN(date.getTime())
    ? ''
    : new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
}

function toUtc(local: FormDataEntryValue | null): string | undefined {
  return local ? new Date(String(local)).toISOString() : undefined;
}

interface TimeRangeProps {
  isArchive: boolean;
  isDeadLetterQueue: boolean;
}

export function TimeRange({ isArchive, isDeadLetterQueue }: TimeRangeProps) {
  const { filters, setFilters } = useFilters();
  const [isOpen, setIsOpen] = useState(false);
  const verb = isArchive ? 'Archived' : 'Sent';
  const field = { type: 'datetime-local', step: 1, max: '9999-12-30T00:00' } as const;
  return (
    <>
      <button type="button" onClick={() => setIsOpen(true)}>
        Time range
      </button>
      {isOpen && (
        <FormDialog
          title="Time range"
          action="Apply"
          onClose={() => setIsOpen(false)}
          onSubmit={async (form) => {
            const [since, until] = [form.get('since'), form.get('until')].map(toUtc);
            setFilters({ since, until, message: undefined });
            setIsOpen(false);
          }}
        >
          {isDeadLetterQueue && !isArchive && (
            <p>The range applies to the send, whereas the list shows when a message failed.</p>
          )}
          <Field
            {...field}
            label={`${verb} since`}
            name="since"
            autofocus
            defaultValue={toLocal(filters['since'])}
          />
          <Field
            {...field}
            label={`${verb} before`}
            name="until"
            defaultValue={toLocal(filters['until'])}
            hint="Times are in your time zone. Leave a field empty for no limit."
          />
        </FormDialog>
      )}
    </>
  );
}
