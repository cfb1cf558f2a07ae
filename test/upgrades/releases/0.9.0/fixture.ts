import type { Recording } from '../../fixtures.ts';

export interface Fixture extends Recording {
  /** The receipt handles of the two messages that fill the group `full`. */
  handles: string[];
  dump: string;
}

export const fixtureFile: URL = new URL('fixture.json.gz', import.meta.url);
