import { useEffect, useId, useState } from 'preact/hooks';
import type { CronTimes, ScheduleFields } from '../../../src/admin/console/schedule-shapes.ts';
import { withQuery } from '../../api.ts';
import { formatTime, localZone } from '../../format.ts';
import { useLive } from '../../live.ts';
import { Choice, Field } from '../../parts/field.tsx';

const typingPauseMs = 300;
const zones = ['UTC', ...Intl.supportedValuesOf('timeZone').filter((zone) => zone !== 'UTC')];

export function CronFields({ initial }: { initial: ScheduleFields }) {
  const [cron, setCron] = useState(initial.cron ?? '');
  const [timeZone, setTimeZone] = useState(initial.timeZone ?? 'UTC');
  const listId = useId();
  return (
    <>
      <div class="columns">
        <Field
          label="Cron expression"
          name="cron"
          required
          value={cron}
          onInput={(event) => setCron(event.currentTarget.value)}
          hint="For example 30 2 * * MON-FRI"
        />
        <Field
          label="Time zone"
          name="timeZone"
          required
          list={listId}
          value={timeZone}
          onInput={(event) => setTimeZone(event.currentTarget.value)}
        />
        <Choice
          label="Runs missed in an outage"
          name="missedRuns"
          options={{ once: 'Send one message', skip: 'Skip them' }}
          initial={initial.missedRuns}
        />
      </div>
      <datalist id={listId}>
        {zones.map((zone) => (
          <option key={zone} value={zone} />
        ))}
      </datalist>
      <NextRuns path={cron && withQuery('schedules/cron-times', { cron, timeZone })} />
    </>
  );
}

function NextRuns({ path }: { path: string }) {
  const [typed, setTyped] = useState(path);
  useEffect(() => {
    const timer = setTimeout(() => setTyped(path), typingPauseMs);
    return () => clearTimeout(timer);
  }, [path]);
  const { data, error } = useLive<CronTimes>(typed || undefined);
  return (
    <div class="next-runs" aria-live="polite">
      {error && <p class="dead">{error.message}</p>}
      {data?.times.length === 0 && <p class="dead">This expression has no more runs.</p>}
      {data && data.times.length > 0 && (
        <>
          <p class="muted">Next runs, in your time zone ({localZone}):</p>
          <p class="times">
            {data.times.map((time) => (
              <time key={time} dateTime={time}>
                {formatTime(time)}
              </time>
            ))}
          </p>
        </>
      )}
      {data?.warning && <p class="in-flight">{data.warning}</p>}
    </div>
  );
}

export function SendAtField({ initial: { sendAt } }: { initial: ScheduleFields }) {
  return (
    <Field
      label="Send at"
      name="sendAt"
      type="datetime-local"
      step={1}
      max="9999-12-30T00:00"
      required
      defaultValue={sendAt && toLocalInput(new Date(sendAt))}
      hint={`In your time zone, ${localZone}. A past time sends the message immediately.`}
    />
  );
}

function toLocalInput(time: Date): string {
  return new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
}
