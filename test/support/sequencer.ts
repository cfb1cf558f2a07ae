import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** This file only calls a harness, and takes a minute. */
const smallButSlow = 'test/upgrades/previous-release.integration.test.ts';

/** In a fresh clone Vitest starts the largest files first, so the other workers would end up waiting for that one. */
export default class Sequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number =>
      moduleId.endsWith(smallButSlow) ? 0 : 1;
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}
