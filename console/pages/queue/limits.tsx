import { queueAddress } from '../../addresses.ts';
import { change } from '../../api.ts';
import { plural } from '../../format.ts';
import { useEdits } from '../../parts/edits.ts';
import { Choice, Field } from '../../parts/field.tsx';
import { say } from '../../parts/notices.tsx';
import { useCan } from '../../session.ts';
import { nameDraft, readAgain, SettingsForm } from './settings-form.tsx';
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
    // A number means nothing without its unit, so they are one value.
    rate: `${maxPerSecond === null ? '' : count} per ${unit}`,
  };
}

function splitRate(text: string): { rate: string; unit: Unit } {
  const [rate = '', unit = 'second'] = text.split(' per ');
  return { rate, unit: unit as Unit };
}

function toPerSecond(text: string): number {
  const { rate, unit } = splitRate(text);
  // The division can round the lowest rate down.
  return Math.max(Number(rate) / unitSeconds[unit], lowestPerSecond);
}

function toLimit(text: string | undefined, parse: (text: string) => number = Number) {
  if (text === undefined) {
    return undefined;
  }
  return text === '' ? null : parse(text);
}

const labels = {
  inFlight: 'Messages in flight, at most',
  perGroup: 'In flight per group, at most',
  rate: 'Messages received, at most',
};

export function LimitsForm({ queue }: TabProps) {
  const canChange = useCan(queue)('SetQueueAttributes');
  const edits = useEdits({
    draftName: nameDraft(queue, 'limits'),
    stored: queue,
    read: () => readAgain(queue),
    toValues,
    labels: () => labels,
    tidy: (value) => (splitRate(value).rate === '' ? '' : value),
  });
  const { rate, unit } = splitRate(edits.values.rate);
  return (
    <section>
      <h2>Limits</h2>
      <SettingsForm
        edits={edits}
        action="Save limits"
        canChange={canChange}
        write={async (changes) => {
          await change(`queues/${encodeURIComponent(queue.name)}/limits`, {
            maxInFlight: toLimit(changes.inFlight),
            maxInFlightPerGroup: toLimit(changes.perGroup),
            maxPerSecond: toLimit(changes.rate, toPerSecond),
          });
          say('Saved the limits.');
        }}
      >
        <fieldset class="fields columns" disabled={!canChange}>
          <Field
            label={labels.inFlight}
            type="number"
            min={1}
            max={highestLimit}
            {...edits.field('inFlight')}
            hint="Across all consumers. Empty: no limit."
          />
          {queue.type !== 'fifo' && (
            <Field
              label={labels.perGroup}
              type="number"
              min={1}
              max={highestPerGroup}
              {...edits.field('perGroup')}
              hint="For each message group, or tenant. Empty: no limit."
            />
          )}
          <div class="rate">
            <Field
              label={labels.rate}
              type="number"
              min={Number((lowestPerSecond * unitSeconds[unit]).toPrecision(7))}
              max={highestLimit * unitSeconds[unit]}
              step="any"
              value={rate}
              onInput={(event) => edits.set('rate', `${event.currentTarget.value} per ${unit}`)}
              hint="Empty: no limit."
            />
            <Choice
              label="Per"
              options={{ second: 'second', minute: 'minute', hour: 'hour' }}
              value={unit}
              onChange={(event) => edits.set('rate', `${rate} per ${event.currentTarget.value}`)}
            />
          </div>
        </fieldset>
      </SettingsForm>
    </section>
  );
}
