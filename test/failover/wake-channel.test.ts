import { expect, it, onTestFinished } from 'vitest';
import { WakeChannel } from '../../src/engine/polling/wake-channel.ts';
import { useDatabase } from '../support/database.ts';
import { useDatabaseProxy } from '../support/database-proxy.ts';

const database = useDatabase();
const proxy = useDatabaseProxy(database);

it.each([true, false])(
  'learns of sends again after its connection went dead, polls waiting: %s',
  async (isWaiting) => {
    const woken: string[] = [];
    const options = { onDown() {}, onUp() {}, advertiseIntervalMs: 200 };
    const here = new WakeChannel({
      ...options,
      connectionString: proxy.url,
      onWake: (queueIds) => woken.push(...queueIds),
    });
    const there = new WakeChannel({ ...options, connectionString: database.url, onWake() {} });
    onTestFinished(async () => {
      await Promise.all([here.close(), there.close()]);
    });
    await Promise.all([here.open(), there.open()]);
    here.setWaiting(isWaiting);
    proxy.swallowPresent();
    await expect
      .poll(
        () => {
          here.setWaiting(true);
          there.notify('7');
          return woken;
        },
        { timeout: 60_000, interval: 500 },
      )
      .toContain('7');
  },
  20_000,
);
