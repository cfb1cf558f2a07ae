import { expect, it } from 'vitest';
import { warnThrough } from '../../../src/postgres/connections/failure.ts';
import { OutageLog } from '../../../src/postgres/connections/outage-log.ts';

it('logs a repeated failure of background work once for each cause', () => {
  const lines: object[] = [];
  const write = (details: object) => lines.push(details);
  const warn = warnThrough(new OutageLog([], { warn: write, error: write }).report);
  for (const cause of ['read-only', 'read-only', 'disk full', 'read-only']) {
    warn({ err: new Error(cause), service: 'expire messages' }, 'A maintenance run failed.');
  }
  expect(lines).toMatchObject([
    { err: { message: 'read-only' }, service: 'expire messages' },
    { err: { message: 'disk full' } },
  ]);
});
