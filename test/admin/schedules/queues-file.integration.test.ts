import { expect, it } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { applyText } from '../declared-queues/apply-text.ts';

const { pool, url } = useDatabase();
const trunkline = new Trunkline(pool);
const apply = (text: string, isDryRun = false) => applyText(text, { DATABASE_URL: url }, isDryRun);

const file = (more: string) => `
queues: { jobs: {} }
topics: { events: {} }
schedules:
  nightly:
    queueName: jobs
    cron: 0 3 * * *
    messageBody: { report: sales, id: 12345678901234567890 }
    ${more}
  tick: { topicName: events, cron: "*/5 * * * *", messageBody: 007, timeZone: UTC }
`;

it('previews, creates and updates schedules, and leaves them paused', async () => {
  const first = file('timeZone: Europe/Berlin\n    messageAttributes: { version: 1.10 }');
  const preview = await apply(first, true);
  expect(await trunkline.listSchedules()).toEqual([]);
  expect(await apply(first)).toEqual(preview);
  expect(await trunkline.listSchedules()).toMatchObject([
    {
      timeZone: 'Europe/Berlin',
      messageBody: '{"report":"sales","id":12345678901234567890}',
      messageAttributes: { version: { stringValue: '1.10' } },
    },
    { topicName: 'events', messageBody: '007' },
  ]);
  await trunkline.pauseSchedule({ scheduleName: 'nightly' });
  expect(await apply(first)).toEqual([]);

  const second = file('messageAttributes: { version: 2 }');
  expect(await apply(second)).toEqual([
    '~ schedule nightly\n    timeZone: Europe/Berlin → \n    attribute version: 1.10 → 2',
  ]);
  expect(await apply(second)).toEqual([]);
  expect(await trunkline.getSchedule({ scheduleName: 'nightly' })).toMatchObject({
    timeZone: 'UTC',
    status: 'paused',
  });
});

it('gives a schedule a priority, and takes it away', async () => {
  await apply(file(''));
  const change = '~ schedule nightly\n    attribute Trunkline.Priority (Number):';
  expect(await apply(file('priority: 2'))).toEqual([`${change} 2`]);
  expect(await apply(file('priority: 2'))).toEqual([]);
  expect(await apply(file('priority: 0'))).toEqual([`${change} 2 → `]);
});

it('takes a priority from the attributes, and warns of a name in the wrong case', async () => {
  await apply(file('messageAttributes: { Trunkline.Priority: 2 }'));
  await trunkline.sendMessage({ queueName: 'jobs', messageBody: 'ordinary' });
  await trunkline.sendScheduleNow({ scheduleName: 'nightly' });
  expect(await trunkline.receiveMessages({ queueName: 'jobs' })).toMatchObject([
    { body: expect.stringContaining('sales') },
  ]);
  expect(await apply(file('messageAttributes: { trunkline.priority: 2 }'), true)).toContainEqual(
    expect.stringMatching(/:5: nightly: .* trunkline\.priority .* Write Trunkline\.Priority/),
  );
});

it('skips a schedule whose last year is over, and applies the rest', async () => {
  const ended = '{ queueName: rest, messageBody: x, cron: "cron(0 0 1 1 ? 2020)" }';
  expect(await apply(`queues: { rest: {} }\nschedules:\n  ended: ${ended}`)).toContainEqual(
    expect.stringMatching(/:3: ended: Skipped, because .* never fires again/),
  );
  expect(await trunkline.listQueues()).toContain('rest');

  const stored = { scheduleName: 'ended', queueName: 'rest', messageBody: 'old', cron: '@yearly' };
  await trunkline.createSchedule(stored);
  expect(await apply(`schedules:\n  ended: ${ended}`)).toContainEqual(
    expect.stringMatching(/ended: Skipped, because/),
  );
  await trunkline.deleteSchedule({ scheduleName: stored.scheduleName });
});

it.each([
  ['{ queueName: other, messageBody: x }', /:3: The schedule wrong needs cron and messageBody/],
  ['{ queueName: other, messageBody: x, sendAt: 2030-01-01 }', /:3: Only .* Found "sendAt"/],
  ['{ queueName: other, messageBody: x, cron: 0 * * * *, priority: high }', /:3: priority must be/],
  ['{ queueName: other, messageBody: x, cron: 61 * * * * }', /:3: wrong: .*61/],
  [
    '{ queueName: missing, messageBody: x, cron: 0 * * * * }',
    /:3: wrong: The queue missing does not exist/,
  ],
  [
    '{ topicName: missing, messageBody: x, cron: 0 * * * * }',
    /:3: wrong: The topic missing does not exist/,
  ],
  [
    '{ queueName: other, messageBody: x, cron: 0 9,17 * * * }',
    /:3: .*Found "17 \* \* \*".* comma .* quotes/,
  ],
  [
    '{ queueName: other, messageBody: Hello, world, cron: 0 * * * * }',
    /Found "world".* comma .* quotes/,
  ],
  ['{ queueName: other, messageBody: x, timezone: UTC }', /Found "timezone"\.$/],
  ['{ queueName: [other], messageBody: x, cron: 0 * * * * }', /:3: queueName must be a string/],
])('refuses %s, and then changes nothing', async (schedule, message) => {
  await expect(apply(`queues: { other: {} }\nschedules:\n  wrong: ${schedule}`)).rejects.toThrow(
    message,
  );
  expect(await trunkline.listQueues()).not.toContain('other');
});

it('names the recurring schedules of its queues and topics that it lacks', async () => {
  await pool.query(
    `delete from trunkline.schedules;
    select trunkline.create_queue('foreign'), trunkline.create_queue('undeclared');
    select trunkline.create_schedule('unrelated', 'foreign', message_body => 'x', cron => '0 0 * * *')`,
  );
  const named = (name: string) =>
    `${file('')}  ${name}: { queueName: undeclared, cron: 0 3 * * *, messageBody: x }`;
  await apply(named('old'));
  await trunkline.createSchedule({
    scheduleName: 'once',
    queueName: 'jobs',
    messageBody: 'x',
    sendAt: new Date(4e12),
  });
  for (const isDryRun of [true, false]) {
    expect(await apply(named('new'), isDryRun)).toEqual([
      expect.stringContaining('schedule old of the queue undeclared is not in the file'),
      expect.stringContaining('+ schedule new'),
    ]);
  }
  expect(await apply('queues: { jobs: {} }\ntopics: { events: {} }')).toEqual([
    expect.stringContaining('nightly of the queue jobs'),
    expect.stringContaining('tick of the topic events'),
  ]);
});

it('sets the owner, and says when a replacement changes it', async () => {
  await pool.query('delete from trunkline.schedules');
  await apply(file(''));
  const owned = file('owner: trunkline_messages');
  expect(await apply(owned)).toEqual([expect.stringMatching(/owner: \w+ → trunkline_messages$/)]);
  expect([await apply(owned), await apply(file(''))]).toEqual([[], []]);
  expect(await apply(file('missedRuns: skip'))).toEqual([
    expect.stringMatching(/missedRuns: skip\n +owner: trunkline_messages → \w+$/),
  ]);
  await expect(apply(file('owner: no one'))).rejects.toThrow(
    /:\d+: nightly: .*no one does not exist/,
  );
});
