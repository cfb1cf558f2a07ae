import { readFixture, restore } from './releases/0.1.0/fixture.ts';
import { testScriptedUpgrade } from './scripted-upgrade.ts';

testScriptedUpgrade('0.1.0', (url) => restore(url, readFixture(0).dumps.main), {
  runner: 'superuser',
});
