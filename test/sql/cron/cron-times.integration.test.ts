import { Cron, CronPattern } from 'croner';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import '../../support/seed.ts';
import { openSession } from '../../support/sessions.ts';

const database = useDatabase();
const { pool } = database;

const minute = 60_000;
const day = 1_440 * minute;

async function times(cron: string, zone: string, after: string | number, count: number) {
  const { rows } = await pool.query<{ time: Date }>(
    'select time from trunkline.cron_times($1, $2, $3, $4) as time',
    [cron, zone, new Date(after).toISOString(), count],
  );
  return rows.map(({ time }) => time);
}

/** Each case is a name, an expression, a zone, and a start followed by the times that come after it. */
const expectTimes = async (_: string, cron: string, zone: string, list: string) => {
  const [after = '', ...expected] = list.split(' ');
  expect(await times(cron, zone, after, expected.length)).toEqual(
    expected.map((time) => new Date(time)),
  );
};

// biome-ignore format: One case per line is easier to compare.
it.each([
  ['names in any case', '5 4 * Feb-MAR sun', 'UTC', '2027-01-01 2027-02-07T04:05Z 2027-02-14T04:05Z'],
  ['7 as Sunday', '0 0 * * 7', 'UTC', '2027-01-01 2027-01-03 2027-01-10'],
  ['a range that ends on Sunday', '0 0 * * SAT-SUN', 'UTC', '2027-01-01 2027-01-02 2027-01-03 2027-01-09'],
  ['either kind of day', '0 0 13 * FRI', 'UTC', '2027-01-01 2027-01-08 2027-01-13 2027-01-15'],
  ['a weekday beside an impossible date', '0 0 30 2 MON', 'UTC', '2027-01-01 2027-02-01'],
  ['a step from a value', '40/15 0 1 1 *', 'UTC', '2027-01-01 2027-01-01T00:40Z 2027-01-01T00:55Z 2028-01-01T00:40Z'],
  ['leap days', '0 0 29 2 *', 'UTC', '2095-01-01 2096-02-29 2104-02-29'],
  ['the 31st', '0 0 31 * *', 'UTC', '2027-01-31 2027-03-31 2027-05-31'],
  ['extra white space', ' 0\t0  * * *\n', 'UTC', '2027-01-01T23:59:59.999Z 2027-01-02'],
  ['no-break spaces', '0\u00a00 * * *', 'UTC', '2027-01-01 2027-01-02'],
  ['*/1 as any day of the month', '0 9 */1 * 1-5', 'UTC', '2027-01-01 2027-01-01T09:00Z 2027-01-04T09:00Z 2027-01-05T09:00Z'],
  ['*/1 as any day of the week', '0 0 13 * */1', 'UTC', '2027-01-01 2027-01-13 2027-02-13'],
  ['another step as a kind of day', '0 0 */2 * MON', 'UTC', '2027-01-01 2027-01-03 2027-01-04 2027-01-05'],
  ['@hourly', '@hourly', 'UTC', '2027-01-01 2027-01-01T01:00Z 2027-01-01T02:00Z'],
  ['@daily', '@daily', 'UTC', '2027-01-01 2027-01-02 2027-01-03'],
  ['@midnight', ' @Midnight ', 'UTC', '2027-01-01 2027-01-02 2027-01-03'],
  ['@weekly', '@weekly', 'UTC', '2027-01-01 2027-01-03 2027-01-10'],
  ['@monthly', '@monthly', 'UTC', '2027-01-01 2027-02-01 2027-03-01'],
  ['@yearly', '@yearly', 'UTC', '2027-01-01 2028-01-01 2029-01-01'],
  ['@annually', '@annually', 'UTC', '2027-01-01 2028-01-01 2029-01-01'],
  ['?', '15 7 ? * TUE', 'UTC', '2027-01-01 2027-01-05T07:15Z 2027-01-12T07:15Z'],
  ['the last day', '0 20 L * *', 'UTC', '2027-01-01 2027-01-31T20:00Z 2027-02-28T20:00Z'],
  ["pg_cron's last day", '0 0 15,$ 2 *', 'UTC', '2028-01-01 2028-02-15 2028-02-29'],
  ['days before the last', '0 0 L-2 * *', 'UTC', '2027-01-01 2027-01-29 2027-02-26'],
  ['a day that only leap years have', '0 0 L-28 2 *', 'UTC', '2027-01-01 2028-02-01 2032-02-01'],
  ['the nearest weekday', '0 0 15W 5,6,8 *', 'UTC', '2027-01-01 2027-05-14 2027-06-15 2027-08-16'],
  ['the nearest weekday within the month', '0 0 1W,31W 1,4,5 *', 'UTC', '2027-01-01 2027-01-29 2027-04-01 2027-05-03 2027-05-31'],
  ['the last weekday', '0 0 lw * *', 'UTC', '2027-01-01 2027-01-29 2027-02-26 2027-03-31'],
  ['the first Monday', '0 8 * * MON#1', 'UTC', '2027-01-01 2027-01-04T08:00Z 2027-02-01T08:00Z'],
  ['a rare fifth Monday', '0 0 * 2 1#5', 'UTC', '2027-01-01 2044-02-29 2072-02-29 2112-02-29'],
  ['the last Friday and Sunday', '0 0 * * FRI#L,7L', 'UTC', '2027-01-01 2027-01-29 2027-01-31 2027-02-26'],
  ["EventBridge's 2 as Monday", 'cron(0 6 ? * 2 *)', 'UTC', '2027-01-01 2027-01-04T06:00Z 2027-01-11T06:00Z'],
  ["EventBridge's 2L", 'cron(0 0 ? * 2L *)', 'UTC', '2027-01-01 2027-01-25 2027-02-22'],
  ["EventBridge's 3#2", 'cron(0 0 ? * 3#2 *)', 'UTC', '2027-01-01 2027-01-12 2027-02-09'],
  ["EventBridge's L as Saturday", 'cron(0 0 ? * L *)', 'UTC', '2027-01-01 2027-01-02 2027-01-09'],
  ["EventBridge's ranges that wrap", 'cron(0 22-2/2 ? * SAT-SUN *)', 'UTC', '2027-01-02T01:00Z 2027-01-02T02:00Z 2027-01-02T22:00Z 2027-01-03'],
  ["EventBridge's years", 'cron(0 0 1 7 ? 2199,2020,2030-2034/4)', 'UTC', '2027-01-01 2030-07-01 2034-07-01 2199-07-01'],
  ['a zone that is also an abbreviation', '0 12 1 1,7 *', 'CET', '2027-01-01 2027-01-01T11:00Z 2027-07-01T10:00Z'],
])('reads %s', expectTimes);

describe('When the clocks change', () => {
  // biome-ignore format: One case per line is easier to compare.
  it.each([
    ['a skipped time fires after the gap', '30 2 * * *', 'Europe/Berlin', '2024-03-30T12:00Z 2024-03-31T03:00+02:00 2024-04-01T02:30+02:00'],
    ['so does a yearly one', '30 2 31 3 *', 'Europe/Berlin', '2023-06-01 2024-03-31T03:00+02:00'],
    ['it fires once with the time that follows it', '0 2,3 * * *', 'Europe/Berlin', '2024-03-30T12:00Z 2024-03-31T03:00+02:00 2024-04-01T02:00+02:00'],
    ['a step of hours is fixed in spring', '30 2-14/12 * * *', 'Europe/Berlin', '2027-03-27T20:00Z 2027-03-28T01:00Z 2027-03-28T12:30Z'],
    ['a step of hours is fixed in autumn', '30 2-14/12 * * *', 'Europe/Berlin', '2027-10-30T20:00Z 2027-10-31T00:30Z 2027-10-31T13:30Z'],
    ['several times in an hour are skipped', '0,30 2 * * *', 'Europe/Berlin', '2024-03-30T12:00Z 2024-04-01T02:00+02:00'],
    ['and repeated', '0,30 2 * * *', 'Europe/Berlin', '2024-10-27T02:00+02:00 2024-10-27T02:30+02:00 2024-10-27T02:00+01:00'],
    ['also on their last day', 'cron(0,30 2 27 10 ? 2024)', 'Europe/Berlin', '2024-10-27T02:30+02:00 2024-10-27T02:00+01:00 2024-10-27T02:30+01:00'],
    ['a repeated time fires once', '30 1 * * *', 'America/New_York', '2024-11-03 2024-11-03T01:30-04:00 2024-11-04T01:30-05:00'],
    ['also from within the repeated hour', '30 1 * * *', 'America/New_York', '2024-11-03T01:00-05:00 2024-11-04T01:30-05:00'],
    ['the time after the repeated hour fires', '0 2 * * *', 'America/New_York', '2024-11-03T01:10-05:00 2024-11-03T02:00-05:00'],
    ['a step keeps its rhythm in spring', '*/30 * * * *', 'Europe/Berlin', '2024-03-31T00:00Z 2024-03-31T00:30Z 2024-03-31T01:00Z 2024-03-31T01:30Z'],
    ['and in autumn', '*/30 * * * *', 'Europe/Berlin', '2024-10-27T00:00Z 2024-10-27T00:30Z 2024-10-27T01:00Z 2024-10-27T01:30Z 2024-10-27T02:00Z'],
    ['a range of all hours is hourly', '15 0-23 * * *', 'Europe/Berlin', '2024-10-27T00:00Z 2024-10-27T00:15Z 2024-10-27T01:15Z 2024-10-27T02:15Z'],
    ['a gap of half an hour', '15 2 * * *', 'Australia/Lord_Howe', '2024-10-05 2024-10-06T02:30+11:00 2024-10-07T02:15+11:00'],
    ['a repeated half hour', '45 1 * * *', 'Australia/Lord_Howe', '2024-04-06 2024-04-07T01:45+11:00 2024-04-08T01:45+10:30'],
    ['a gap from midnight', '0 0 * * *', 'America/Santiago', '2024-09-07T12:00Z 2024-09-08T01:00-03:00 2024-09-09T00:00-03:00'],
    ['a gap until midnight', '30 23 * * SAT', 'America/Nuuk', '2024-03-29 2024-03-31T00:00-01:00 2024-04-06T23:30-01:00'],
    ['a repeated midnight', '0 0 * * *', 'America/Havana', '2024-11-02T12:00Z 2024-11-03T00:00-04:00 2024-11-04T00:00-05:00'],
    ['a return to the day before', '*/30 23 6 4 *', 'America/Santiago', '2024-04-06T23:30-03:00 2024-04-06T23:00-04:00 2024-04-06T23:30-04:00'],
    ['a skipped day', '0 9 * * *', 'Pacific/Apia', '2011-12-29T09:00-10:00 2011-12-31T00:00+14:00 2011-12-31T09:00+14:00'],
  ])('%s', expectTimes);
});

it.each([
  ['its last year', 'cron(0 0 1 1 ? 2028)', [new Date('2027-12-31T23:00Z')]],
  ['a year without the day', 'cron(0 0 29 2 ? 2029)', []],
  ['times that are skipped every year', '* 2 * 3 SUN#L', []],
])('ends after %s', async (_, cron, expected) => {
  expect(await times(cron, 'Europe/Berlin', '2027-01-01', 5)).toEqual(expected);
});

it("ignores the session's time zone, date style and abbreviations", async () => {
  const query = `select extract(epoch from time) from trunkline.cron_times('30 2 * * 0', 'EST', to_timestamp(1.7e9), 60) as time`;
  const session = await openSession(database);
  await session.query(
    `set timezone = 'Pacific/Chatham'; set datestyle = 'SQL, DMY'; set timezone_abbreviations = 'Australia'`,
  );
  expect((await session.query(query)).rows).toEqual((await pool.query(query)).rows);
});

it('returns the next ten times in UTC by default', async () => {
  const { rows } = await pool.query(
    `select array(select trunkline.cron_times('0 0 * * *'))
      = array(select trunkline.cron_times('0 0 * * *', 'UTC', statement_timestamp(), 10)) as is_equal`,
  );
  expect(rows).toEqual([{ is_equal: true }]);
});

it.each([
  ['', 'five fields'],
  ['0 0 0 * * *', 'five fields.*has 6'],
  ['60 * * * *', 'minute field.*between 0 and 59'],
  ['99999999999 * * * *', 'minute field'],
  ['*/0 * * * *', 'minute field.*step'],
  ['*/90 * * * *', 'minute field.*step'],
  ['1,,2 * * * *', 'minute field'],
  ['٣ * * * *', 'minute field'],
  ['* 22-2 * * *', 'hour field.*range'],
  ['* mon * * *', 'hour field'],
  ['* * 0 * *', 'day-of-month field'],
  ['* * L-31 * *', 'day-of-month field.*Write L for'],
  ['* * 1-5W * *', 'day-of-month field.*15W'],
  ['* * 31W 4 *', 'day-of-month field.*never fires'],
  ['* * L-29 2 *', 'day-of-month field.*never fires'],
  ['* * 30 2 *', 'day-of-month field.*never fires'],
  ['* * 31 4,6,9,11 *', 'day-of-month field.*never fires'],
  ['* * * 13 *', 'the month field.*JAN to DEC'],
  ['* * * * 8', 'day-of-week field.*SUN to SAT'],
  ['* * * * 1#6', 'day-of-week field.*MON#1 to MON#5'],
  ['* * * * L', 'day-of-week field.*MON#L'],
  ['? * * * *', 'minute field.*Expected \\*'],
  ['0 9 * * 1–5', 'ASCII'],
  ['H/15 * * * *', 'minute field.*Choose a value between 0 and 59'],
  ['0 H(0-7) * * *', 'hour field.*Choose a value between 0 and 23'],
  ['0~30 * * * *', 'minute field.*Choose a value'],
  ['0 0 * NOV-FEB *', 'two ranges, as in 11-12,1-2'],
  ['cron(0 6 * * 2)', 'six fields.*has 5'],
  ['cron()', 'six fields.*has 0'],
  ['cron(0 6 ? * 2 *', 'six fields in parentheses'],
  ['cron(0 6 1 * 2 *)', 'Write \\? for one'],
  ['cron(0 6 ? * 0 *)', 'day-of-week field.*between 1 and 7'],
  ['cron(0 6 ? * 2 2200)', 'year field.*between 1970 and 2199'],
  ['cron(0 6 ? * 2 2030-2028)', 'Write 2028-2030'],
  ['CRON_TZ=Asia/Tokyo 0 18 * * *', 'Pass Asia/Tokyo as time_zone'],
  ['TZ=UTC 0 18 * *', 'Pass UTC as time_zone'],
  ['0 18 * * * Asia/Tokyo', 'time_zone'],
  ['MAILTO=root 0 18 * * *', 'Remove the variable'],
  ['"0 3 * * *"', 'Remove the quotes'],
  ['at(2030-01-01T09:00:00)', 'send_at'],
  ['2030-01-01 09:00', 'send_at'],
  ['@reboot', 'send_message'],
  ['daily', 'Write "@daily"'],
  ['0 9 1, 15 * *', 'spaces beside commas.*"0 9 1,15 '],
  ['@fortnightly', '@daily, @weekly'],
  ['rate(7 minutes)', 'divides an hour.*send_at'],
  ['@every 1h30m', 'divides an hour'],
  ['@every', 'divides an hour'],
  ['0 0 12 ? * 2', 'names for the days'],
  ['0 0 1 1 * 2030', "EventBridge's syntax"],
])('rejects the expression "%s"', async (cron, reason) => {
  await expect(times(cron, 'UTC', 0, 1)).rejects.toMatchObject({
    code: 'TQ012',
    message: expect.stringMatching(reason),
  });
});

it.each([
  ['CRON_TZ=Asia/Tokyo 0 18 * * *', '0 18 * * *'],
  ['TZ="Asia/Tokyo" @daily', '@daily'],
  ['rate(1 minute)', '* * * * *'],
  ['rate(5 minutes)', '*/5 * * * *'],
  ['rate(1 hour)', '0 * * * *'],
  ['rate(120 minutes)', '0 */2 * * *'],
  ['rate(1 day)', '0 0 * * *'],
  ['rate(7 days)', '0 0 * * SUN'],
  ['@every 15m', '*/15 * * * *'],
  ['@every 6h0m0s', '0 */6 * * *'],
  ['30 seconds', '* * * * *'],
  ['0 */5 * * * *', '*/5 * * * *'],
  ['0 0 12 * * ?', '0 12 * * ?'],
  ['0 15 10 ? * 6L 2030', 'cron(15 10 ? * 6L 2030)'],
  ['0 6 ? * 2 *', 'cron(0 6 ? * 2 *)'],
  ['0 6 * * ? *', 'cron(0 6 * * ? *)'],
  ['0 3 * * * /usr/bin/backup --all', '0 3 * * *'],
  ['0 3 * * * root backup', '0 3 * * *'],
  ['0 3 * * * # nightly', '0 3 * * *'],
  ['@daily backup', '@daily'],
])('answers "%s" with "%s"', async (cron, advice) => {
  await expect(times(cron, 'UTC', 0, 1)).rejects.toMatchObject({
    code: 'TQ012',
    message: expect.stringContaining(` "${advice}"`),
  });
  expect(await times(advice, 'UTC', 0, 1)).toHaveLength(1);
});

it('accepts or refuses any mixture of dialects, and fails in no other way', async () => {
  const part = fc.constantFrom(
    ...'* ? L W # / - , $ 0 1 2 7 31 60 2030 9999999999 MON FEB H é'.split(' '),
  );
  const field = fc.oneof(
    fc.constant('*'),
    fc.constant('1'),
    fc.string({ unit: part, minLength: 1, maxLength: 3 }),
  );
  const text = fc.array(field, { minLength: 4, maxLength: 7 }).map((fields) => fields.join(' '));
  const form = fc.constantFrom('%', '%', 'cron(%)', 'cron(%)', 'rate(%)', '@every %', 'TZ=%');
  await fc.assert(
    fc.property(form, text, async (around, fields) => {
      await times(around.split('%').join(fields), 'Europe/Berlin', 0, 2).catch((error) => {
        expect(error).toMatchObject({ code: 'TQ012' });
      });
    }),
    { numRuns: 300 },
  );
});

it.each([
  ...['', 'UTC+2', '+02:00', 'PST', 'CEST', 'Europe', 'Europe/Atlantis', 'Europe/Berlin+1'],
  ...['ABC5DEF', 'localtime', 'posix/Europe/Berlin', 'right/UTC', 'leapseconds', ':UTC'],
])('rejects the time zone "%s"', async (zone) => {
  await expect(times('* * * * *', zone, 0, 1)).rejects.toMatchObject({
    code: 'TQ012',
    message: expect.stringContaining('time_zone'),
  });
});

describe('Random expressions', () => {
  const field = (min: number, max: number, names: string[] = []) => {
    const value = fc.integer({ min, max });
    const range = fc.tuple(value, value).map((ends) => ends.sort((a, b) => a - b).join('-'));
    const stepped = fc
      .tuple(fc.oneof(fc.constant('*'), range), fc.integer({ min: 1, max }))
      .map((parts) => parts.join('/'));
    const item = fc.oneof(value.map(String), range, fc.constantFrom(String(min), ...names));
    const list = fc.array(item, { minLength: 1, maxLength: 3 }).map(String);
    return fc.oneof(fc.constant('*'), stepped, list);
  };
  const day28 = fc.integer({ min: 1, max: 28 });
  const specialDay = fc.oneof(
    fc.constantFrom('L', 'LW', '1,L'),
    day28.map((day) => `${day}W`),
  );
  const specialWeekday = fc
    .tuple(fc.nat(6), fc.constantFrom(1, 2, 3, 4, 'L'))
    .map((parts) => parts.join('#'));
  // Croner does not read */1 as *.
  const days = (plain: fc.Arbitrary<string>, special: fc.Arbitrary<string>) =>
    fc.oneof(plain, plain, special).filter((text) => text !== '*/1');
  const anyExpression = fc
    .tuple(
      field(0, 59),
      field(0, 23),
      days(field(1, 28), specialDay),
      field(1, 12, ['feb', 'JUL', 'Oct-Dec']),
      days(field(0, 7, ['SUN', 'mon-fri', 'Sat']), specialWeekday),
    )
    .map((fields) => fields.join(' '));
  const nightly = fc.tuple(field(0, 59), field(0, 3)).map((fields) => `${fields.join(' ')} * * *`);
  const change = fc.constantFrom(
    ['Europe/Berlin', '2024-03-31T01:00Z'],
    ['Europe/Berlin', '2024-10-27T01:00Z'],
    ['America/New_York', '2024-03-10T07:00Z'],
    ['America/New_York', '2024-11-03T06:00Z'],
    ['Australia/Lord_Howe', '2024-04-06T15:00Z'],
    ['Australia/Lord_Howe', '2024-10-05T15:30Z'],
    ['America/Santiago', '2024-04-07T03:00Z'],
    ['America/Santiago', '2024-09-08T04:00Z'],
    ['America/Havana', '2024-11-03T05:00Z'],
    ['Asia/Kathmandu', '2024-01-01T00:00Z'],
  );
  const start = fc
    .tuple(
      change,
      fc.oneof(fc.integer({ min: -120, max: 90 }), fc.integer({ min: -4e3, max: 2e3 })),
    )
    .map(([[zone, time], minutes]) => ({ zone, after: Date.parse(time) + minutes * minute }));
  const expression = fc.oneof(anyExpression, nightly);

  const valuesOf = (flags: number[]) => flags.flatMap((flag, value) => (flag ? [value] : []));

  /** Croner judges by spelling, so it gets lists for fixed times and a step for any others. */
  function peerOf(cron: string, timezone: string): Cron {
    const pattern = new CronPattern(cron);
    const [minutes, hours] = [valuesOf(pattern.minute), valuesOf(pattern.hour)];
    const step = minutes.length === 1 && hours.length < 24 ? '' : `,${hours[0]}-${hours[0]}/1`;
    const fields = [minutes, `${hours}${step}`, ...cron.split(' ').slice(2)];
    return new Cron(fields.join(' '), { timezone, fixedTimeRule: 'no-wildcard' });
  }

  it('fire when Croner says', async () => {
    await fc.assert(
      fc.property(expression, start, async (cron, { zone, after }) => {
        const peer = peerOf(cron, zone);
        expect(await times(cron, zone, after, 4)).toEqual(peer.nextRuns(4, new Date(after)));
      }),
      { numRuns: 200 },
    );
  });

  it('fire at the same times in every spelling', async () => {
    /** Generates one set of values as a list, and in another spelling. */
    const spellings = (min: number, max: number, lastStart: number) =>
      fc
        .record({
          first: fc.integer({ min, max: lastStart }),
          step: fc.oneof(
            fc.integer({ min: 1, max: 3 }),
            fc.integer({ min: 1, max: max - min + 1 }),
          ),
          count: fc.constantFrom(1, 2, 3, 60),
          choice: fc.nat(),
        })
        .map(({ first, step, count, choice }) => {
          const values = Array.from({ length: count }, (_, index) => first + index * step).filter(
            (value) => value <= max,
          );
          const last = Math.max(...values);
          const isOpen = last + step > max;
          const others = [
            `${first}-${last}/${step}`,
            [...values, first]
              .reverse()
              .map((value) => `0${value}`)
              .join(),
            ...(step === 1 ? [`${first}-${last}`] : []),
            ...(isOpen ? [`${first}/${step}`] : []),
            ...(isOpen && first === min ? [`*/${step}`, step === 1 ? '*' : `*/0${step}`] : []),
          ];
          return [values.join(), others[choice % others.length]];
        });
    const any = fc.constantFrom('*', '?', '*/1');
    const weekend = fc.constantFrom('6,0', '6-7', 'sat-sun', '*/6', '6/1');
    const eventBridgeWeekend = fc.constantFrom('7,1', '7-1', 'SAT-SUN', '1,L');
    const rest = fc.tuple(any, weekend, eventBridgeWeekend);
    await fc.assert(
      fc.property(
        spellings(0, 59, 30),
        spellings(0, 23, 2),
        rest,
        start,
        async (minutes, hours, [anyDay, weekdays, eventBridgeDays], { zone, after }) => {
          const expected = await times(`${minutes[0]} ${hours[0]} * * SAT,SUN`, zone, after, 8);
          const front = `${minutes[1]} ${hours[1]} ${anyDay} *`;
          expect(await times(`${front} ${weekdays}`, zone, after, 8)).toEqual(expected);
          expect(await times(`cron(${front} ${eventBridgeDays} *)`, zone, after, 8)).toEqual(
            expected,
          );
        },
      ),
      { numRuns: 200 },
    );
  });

  it('have a latest time that agrees with their next times', async () => {
    await fc.assert(
      fc.property(expression, start, fc.nat(59), async (cron, { zone, after }, index) => {
        const all = await times(cron, zone, after, 60);
        const { rows } = await pool.query(
          `select trunkline._latest_cron_time(trunkline._parse_cron($1), $2, $3, $4::timestamptz - early) as time
          from unnest('{0, 1 microsecond}'::interval[]) as early`,
          [cron, zone, new Date(after), all[index]],
        );
        expect(rows).toEqual([{ time: all[index] }, { time: all[index - 1] ?? null }]);
      }),
      { numRuns: 60 },
    );
  });
});

it('finds the latest of millions of missed runs in a few dozen steps', async () => {
  const session = await openSession(database);
  await session.query(`set track_functions = 'pl'; begin`);
  const { rows } = await session.query(
    `select trunkline._latest_cron_time(trunkline._parse_cron('* * * * *'), 'Europe/Berlin', $1, $2) as time`,
    [new Date(0), new Date(20_000 * day + minute / 2)],
  );
  expect(rows).toEqual([{ time: new Date(20_000 * day) }]);
  const steps = await session.query(
    `select calls::integer from pg_stat_xact_user_functions where funcname = '_next_cron_time'`,
  );
  await session.query('rollback');
  expect(steps.rows[0].calls).toBeLessThan(60);
});
