export { type Fixture, readState } from '../0.5.1/fixture.ts';

export const fixtureFile: URL = new URL('fixture.json.gz', import.meta.url);
