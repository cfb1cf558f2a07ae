import type { Recording } from '../../fixtures.ts';

export interface Fixture extends Recording {
  dump: string;
  jobIds: Record<'waiting' | 'reminder' | 'canceled', string>;
}

export const fixtureFile: URL = new URL('fixture.json.gz', import.meta.url);
