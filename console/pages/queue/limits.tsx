import { useLayoutEffect, useState } from 'preact/hooks';
import { queueAddress } from '../../addresses.ts';
import { change } from '../../api.ts';
import { plural } from '../../format.ts';
import { Choice, Field } from '../../parts/field.tsx';
import { say } from '../../parts/notices.tsx';
import { Failure } from '../../parts/states.tsx';
import { useTask } from '../../parts/task.ts';
import { useCan } from '../../session.ts';
import type { TabProps } from './tab.ts';

const unitSeconds = { second: 1, minute: 60, hour: 3600 };
type Unit = keyof typeof unitSeconds;

/** The database checks these too, but its errors name SQL arguments and give rates per second. */
const highestLimit = 1_000_000;
const highestPerGroup = 100;
const lowestPerSecond = 0.00001;

/** Returns a rate in the unit in which it reads best. */
function toUnit(perSecond: number): { count: number; unit: Unit } {
  const slowUnit = perSecond * 60 >= 1 ? 'minute' : 'hour';
  const usual = perSecond >= 1 || Number.isInteger(perSecond * 10) ? 'second' : slowUnit;
  const countIn = (unit: Unit, digits: number) =>
    Number((perSecond * unitSeconds[unit]).toPrecision(digits));
  // 100 per minute must not become 1.666667 per second.
  const units: Unit[] = [usual, 'minute', 'hour'];
  const unit = units.find((one) => countIn(one, 7) === countIn(one, 12)) ?? usual;
  return { count: countIn(unit, 7), unit };
}

function describeRate(perSecond: number): string {
  const { count, unit } = toUnit(perSecond);
  return `${count.toLocaleString('en')} per ${unit}`;
}

export function LimitsNotice({
  queue: { name, maxInFlight, maxPerSecond, maxInFlightPerGroup, limitedBy, visible },
}: TabProps) {
  const limits = {
    max_in_flight: maxInFlight !== null && `${maxInFlight.toLocaleString('en')} in flight`,
    max_per_second: maxPerSecond !== null && describeRate(maxPerSecond),
    max_in_flight_per_group:
      maxInFlightPerGroup !== null && `${maxInFlightPerGroup} in flight per group`,
  };
  const all = Object.values(limits).filter((limit) => limit !== false);
  return all.length === 0 ? null : (
    <p class="notice">
      <b>Limited</b> to {new Intl.ListFormat('en-GB').format(all)}.{' '}
      {limitedBy === 'max_in_flight_per_group' ? (
        <>
          Messages are waiting in{' '}
          <a href={queueAddress(name, 'groups')}>groups that are at their limit</a>.
        </>
      ) : (
        limitedBy &&
        limits[limitedBy] &&
        `The limit of ${limits[limitedBy]} is holding back ${plural(visible, 'message')}.`
      )}
    </p>
  );
}

function toValues({ maxInFlight, maxPerSecond, maxInFlightPerGroup }: TabProps['queue']) {
  const { count, unit } = toUnit(maxPerSecond ?? 0);
  return {
    inFlight: String(maxInFlight ?? ''),
    perGroup: String(maxInFlightPerGroup ?? ''),
    rate: maxPerSecond === null ? '' : String(count),
    unit,
  };
}

export function LimitsForm({ queue }: TabProps) {
  const [saved, setSaved] = useState(() => toValues(queue));
  const [values, setValues] = useState(saved);
  const { run, isRunning, error } = useTask();
  const canChange = useCan(queue)('SetQueueAttributes');
  const { inFlight, perGroup, rate, unit } = values;

  // An untouched limit is left out, so that it is neither rounded nor reset after another user's change.
  const changes = {
    ...(inFlight !== saved.inFlight && { maxInFlight: inFlight === '' ? null : Number(inFlight) }),
    ...(perGroup !== saved.perGroup && {
      maxInFlightPerGroup: perGroup === '' ? null : Number(perGroup),
    }),
    ...((rate !== saved.rate || (rate !== '' && unit !== saved.unit)) && {
      // The division can round the lowest rate down.
      maxPerSecond:
        rate === '' ? null : Math.max(Number(rate) / unitSeconds[unit], lowestPerSecond),
    }),
  };
  // Another user's change must show, but not replace what somebody is typing.
  useLayoutEffect(() => {
    const present = toValues(queue);
    setSaved(present);
    setValues({
      ...present,
      ...('maxInFlight' in changes && { inFlight }),
      ...('maxInFlightPerGroup' in changes && { perGroup }),
      ...('maxPerSecond' in changes && { rate, unit }),
    });
  }, [queue.maxInFlight, queue.maxPerSecond, queue.maxInFlightPerGroup]);
  const save = () =>
    run(async () => {
      await change(`queues/${encodeURIComponent(queue.name)}/limits`, changes);
      setSaved(values);
      say('Saved the limits.');
    });
  return (
    <section>
      <h2>Limits</h2>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void save();
        }}
      >
        <fieldset class="fields columns" disabled={!canChange}>
          <Field
            label="Messages in flight, at most"
            type="number"
            min={1}
            max={highestLimit}
            value={inFlight}
            onInput={(event) => setValues({ ...values, inFlight: event.currentTarget.value })}
            hint="Across all consumers. Empty: no limit."
          />
          {queue.type !== 'fifo' && (
            <Field
              label="In flight per group, at most"
              type="number"
              min={1}
              max={highestPerGroup}
              value={perGroup}
              onInput={(event) => setValues({ ...values, perGroup: event.currentTarget.value })}
              hint="For each message group, or tenant. Empty: no limit."
            />
          )}
          <div class="rate">
            <Field
              label="Messages received, at most"
              type="number"
              min={Number((lowestPerSecond * unitSeconds[unit]).toPrecision(7))}
              max={highestLimit * unitSeconds[unit]}
              step="any"
              value={rate}
              onInput={(event) => setValues({ ...values, rate: event.currentTarget.value })}
              hint="Empty: no limit."
            />
            <Choice
              label="Per"
              options={{ second: 'second', minute: 'minute', hour: 'hour' }}
              value={unit}
              onChange={(event) =>
                setValues({ ...values, unit: event.currentTarget.value as Unit })
              }
            />
          </div>
        </fieldset>
        {error && <Failure error={error} />}
        {canChange && (
          <button
            type="submit"
            class="primary"
            disabled={isRunning || Object.keys(changes).length === 0}
          >
            Save limits
          </button>
        )}
      </form>
    </section>
  );
}
