import { DefaultReporter, type TestModule } from 'vitest/node';

/** Lists only the files that fail. Unlike Vitest's minimal reporter, it shows the progress on a terminal. */
export default class FailuresReporter extends DefaultReporter {
  protected override printTestModule(module: TestModule): void {
    if (module.state() === 'failed') {
      super.printTestModule(module);
    }
  }
}
