import { useContext } from 'preact/hooks';
import type { Health } from '../../src/admin/console/shapes.ts';
import { failingSchedulesAddress, queueAddress, topicAddress } from '../addresses.ts';
import { formatCount, formatDuration, secondsSince } from '../format.ts';
import { useLive } from '../live.ts';
import { Failure, Loading } from '../parts/states.tsx';
import { useTitle } from '../parts/title.ts';
import { SessionContext } from '../session.ts';

type List = NonNullable<Health['findings'][number]['list']>;
type Subject = List['subjects'][number];

const addresses = { queue: queueAddress, topic: topicAddress, schedule: failingSchedulesAddress };

const pauseMs = 10_000;

/** The worst first. */
const levels = [
  { level: 'problem', title: 'Problems', mark: '✕' },
  { level: 'notice', title: 'Worth a look', mark: '!' },
  { level: 'ok', title: 'Passed', mark: '✓' },
] as const;

export function HealthPage() {
  useTitle('Health');
  const { data, error } = useLive<Health>('health', pauseMs);
  return (
    <>
      <div class="head">
        <h1>Health</h1>
        <p class="muted">Checks of the database, its queues and its schedules.</p>
      </div>
      {error && <Failure error={error} />}
      <Loading data={data} error={error} />
      {/* A check that passed before an outage says nothing about the present. */}
      {data &&
        !error &&
        levels.map(({ level, title, mark }) => {
          const findings = data.findings.filter((finding) => finding.level === level);
          return (
            findings.length > 0 && (
              <section key={level} class={`health ${level}`}>
                <h2>{title}</h2>
                <ul>
                  {groupBy(findings, ({ about }) => about).map(([about, group]) => (
                    <li key={about}>
                      <span class="mark" aria-hidden="true">
                        {mark}
                      </span>
                      <h3>{about}</h3>
                      <div class="texts">
                        {group.map(({ text, list }) =>
                          list ? (
                            <Listing key={list.summary} {...list} />
                          ) : (
                            <Prose key={text} text={text} />
                          ),
                        )}
                      </div>
                    </li>
                  ))}
                </ul>
              </section>
            )
          );
        })}
    </>
  );
}

/** Subjects with the same detail share a line, so that no sentence is repeated. */
function Listing({ summary, subjects, total, advice }: List) {
  const unnamed = total - subjects.length;
  return (
    <div class="listing">
      <h4>{summary}</h4>
      {groupBy(subjects, ({ detail }) => detail ?? '').map(([detail, group]) => (
        <p key={detail} class="subjects">
          {group.map((subject) => (
            <SubjectLink key={`${subject.accountId}/${subject.name}`} {...subject} />
          ))}
          {detail}
        </p>
      ))}
      {unnamed > 0 && (
        <p>
          {formatCount(unnamed)}{' '}
          {subjects.length > 0 ? 'more' : 'that your access key may not view'}.
        </p>
      )}
      <Prose text={advice} />
    </div>
  );
}

/** The console has pages only for the user's own account. */
function SubjectLink({ kind, accountId, name, since }: Subject) {
  const isOwn = useContext(SessionContext)?.accountId === accountId;
  return (
    <span>
      {isOwn ? <a href={addresses[kind](name)}>{name}</a> : `${accountId}/${name}`}
      {since && <small class="muted"> for {formatDuration(secondsSince(since))}</small>}
    </span>
  );
}

/** Findings put commands between backticks. */
function Prose({ text }: { text: string }) {
  return (
    <p class="muted">
      {text
        .split(/`([^`]+)`/)
        .map((part, index) => (index % 2 === 1 ? <code key={index}>{part}</code> : part))}
    </p>
  );
}

function groupBy<Item>(items: readonly Item[], keyOf: (item: Item) => string): [string, Item[]][] {
  return [...new Set(items.map(keyOf))].map((key) => [
    key,
    items.filter((item) => keyOf(item) === key),
  ]);
}
