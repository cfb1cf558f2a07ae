import type { Recording } from '../../fixtures.ts';

export { readState } from '../0.4.0/fixture.ts';

export interface Fixture extends Recording {
  handles: Record<string, string[]>;
  /** What `readState` returned on 0.7.0. */
  state: Record<string, unknown[]>;
  dump: string;
}

export const fixtureFile: URL = new URL('fixture.json.gz', import.meta.url);
export const ownerRole = 'format_4_owner';
export const declarations = { queues: { declared: { limits: { maxInFlight: 10 } } } };
