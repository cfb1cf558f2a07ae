import type { Recording } from '../../fixtures.ts';

export interface Fixture extends Recording {
  /** The receipt handle of a message that is in flight for the second time. */
  handle: string;
  dump: string;
}

export const fixtureFile: URL = new URL('fixture.json.gz', import.meta.url);
