import type { Recording } from '../../fixtures.ts';

export interface Fixture extends Recording {
  dump: string;
}

export const fixtureFile: URL = new URL('fixture.json.gz', import.meta.url);
export const senderRole = 'format_14_sender';
