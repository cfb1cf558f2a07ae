import type { Recording } from '../../fixtures.ts';

export interface Fixture extends Recording {
  dump: string;
  jobIds: Record<'done' | 'running' | 'kept' | 'late', string>;
  /** The runs of three schedules, oldest first. */
  runIds: Record<'report' | 'digest' | 'plain', string[]>;
  /** When the jobs `done` and `running` were first sent. */
  firstSentAt: Record<'done' | 'running', string>;
}

export const fixtureFile: URL = new URL('fixture.json.gz', import.meta.url);
