import type { Health } from '../../src/admin/console/shapes.ts';
import { useLive } from '../live.ts';
import { Failure, Loading } from '../parts/states.tsx';
import { useTitle } from '../parts/title.ts';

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
        <p class="muted">
          What <code>trunkline doctor</code> finds in the database.
        </p>
      </div>
      {error && <Failure error={error} />}
      <Loading data={data} error={error} />
      {data &&
        levels.map(({ level, title, mark }) => {
          const findings = data.findings.filter((finding) => finding.level === level);
          return (
            findings.length > 0 && (
              <section key={level} class={`health ${level}`}>
                <h2>{title}</h2>
                <ul>
                  {findings.map(({ about, text }) => (
                    <li key={about + text}>
                      <span class="mark" aria-hidden="true">
                        {mark}
                      </span>
                      <h3>{about}</h3>
                      <p>{text}</p>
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
