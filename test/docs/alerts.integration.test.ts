import { spawnSync } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { temporaryDirectory } from '../server/embedded/temporary-directory.ts';
import { prerequisite } from '../support/prerequisites.ts';

const deploy = resolve(import.meta.dirname, '../../deploy');
const hasPromtool = prerequisite('promtool', spawnSync('promtool', ['--version']).status === 0);

/** Runs a promtool command on a file with these contents. JSON is valid YAML. */
async function expectToPass(command: string[], contents: object): Promise<void> {
  const file = join(await temporaryDirectory(), 'input.yml');
  await writeFile(file, JSON.stringify(contents));
  const { status, stdout, stderr } = spawnSync('promtool', [...command, file], {
    encoding: 'utf8',
  });
  expect(status, stdout + stderr).toBe(0);
}

/** Evaluates a query at a time, over series with one value per minute. */
async function expectValue(
  series: Record<string, string>,
  expr: string,
  minute: number,
  value: number,
): Promise<void> {
  const input_series = Object.entries(series).map(([name, values]) => ({ series: name, values }));
  const check = { expr, eval_time: `${minute}m`, exp_samples: [{ labels: '{}', value }] };
  await expectToPass(['test', 'rules'], {
    rule_files: [join(deploy, 'prometheus/alerts.yml')],
    tests: [{ interval: '1m', input_series, promql_expr_test: [check] }],
  });
}

/** Checks how many alerts of a name have fired within 25 minutes. */
function expectAlerts(name: string, series: Record<string, string>, count: number): Promise<void> {
  const fired = `last_over_time(ALERTS{alertname="${name}",alertstate="firing"}[30m])`;
  return expectValue(series, `count(${fired}) or vector(0)`, 25, count);
}

describe.runIf(hasPromtool)('The alerts about servers', () => {
  it.each([
    { situation: 'a short outage', alerts: 0, failures: '0x5 50 100x20' },
    { situation: 'a lasting outage', alerts: 1, failures: '0x5 0+100x20' },
    { situation: 'recurring outages', alerts: 1, failures: '0x3 50x3 100x3 150x3 200x3 250x3' },
  ])('TrunklineRequestsFail fires $alerts times for $situation', async ({ alerts, failures }) => {
    const series = {
      'trunkline_request_duration_seconds_count{code="OK"}': '0+100x30',
      'trunkline_request_duration_seconds_count{code="ServiceUnavailable"}': failures,
    };
    await expectAlerts('TrunklineRequestsFail', series, alerts);
  });

  it.each([
    { situation: 'nearly all requests', alerts: 1, accepted: 2, refused: 60 },
    { situation: 'one client of several', alerts: 0, accepted: 60, refused: 60 },
    { situation: 'a few stray requests', alerts: 0, accepted: 0, refused: 2 },
  ])('TrunklineCredentialsAreRefused fires $alerts times for $situation', async (example) => {
    const series = {
      'trunkline_request_duration_seconds_count{code="OK"}': `0+${example.accepted}x30`,
      'trunkline_request_duration_seconds_count{code="InvalidClientTokenId"}': `0+${example.refused}x30`,
    };
    await expectAlerts('TrunklineCredentialsAreRefused', series, example.alerts);
  });

  it('reports one of two servers that is down, but no other target', async () => {
    const series = {
      'up{job="pods",instance="a"}': '1x30',
      'up{job="pods",instance="b"}': '1x5 0x25',
      'up{job="pods",instance="other"}': '0x30',
      'trunkline_build_info{job="pods",instance="a"}': '1x30',
      'trunkline_build_info{job="pods",instance="b"}': '1x5 stale',
    };
    await expectAlerts('TrunklineServerIsDown', series, 1);
  });

  const replica = (instance: string, values: string): Record<string, string> => ({
    [`trunkline_build_info{job="app",instance="${instance}",trunkline_component="library"}`]:
      values,
  });
  const server = (values: string): Record<string, string> => ({
    'trunkline_build_info{job="pods",instance="s"}': values,
  });

  it.each([
    {
      situation: 'only applications run',
      alerts: 0,
      series: { ...replica('a', '1x30'), ...replica('b', '1x5 stale') },
    },
    {
      situation: 'all applications are gone',
      alerts: 1,
      series: { ...replica('a', '1x5 stale'), ...replica('b', '1x5 stale') },
    },
    {
      situation: 'the servers are gone, but no application',
      alerts: 1,
      series: { ...replica('a', '1x30'), ...server('1x5 stale') },
    },
    {
      situation: 'the applications are gone, but no server',
      alerts: 0,
      series: { ...replica('a', '1x5 stale'), ...server('1x30') },
    },
  ])('TrunklineIsDown fires $alerts times when $situation', async ({ alerts, series }) => {
    await expectAlerts('TrunklineIsDown', series, alerts);
  });

  it("does not take an application's replica for a server", async () => {
    const series = { 'up{job="app",instance="a"}': '1x5 0x25', ...replica('a', '1x5 stale') };
    await expectAlerts('TrunklineServerIsDown', series, 0);
  });

  it('reports a lost database for each server, and once for all applications', async () => {
    const series = {
      ...replica('a', '1x30'),
      ...replica('b', '1x30'),
      ...server('1x30'),
      'trunkline_database_up{job="app",instance="a"}': '1x5 0x25',
      'trunkline_database_up{job="app",instance="b"}': '1x5 0x25',
      'trunkline_database_up{job="pods",instance="s"}': '1x5 0x25',
    };
    await expectAlerts('TrunklineHasNoDatabase', series, 2);
  });

  it('reports a pool that stays too small, but not the first sample of a server', async () => {
    const series = {
      'trunkline_pool_waiting_statements{instance="new"}': '3 0x30',
      'trunkline_pool_waiting_statements{instance="busy"}': '3x30',
    };
    await expectAlerts('TrunklinePoolIsTooSmall', series, 1);
  });
});

it.runIf(hasPromtool).each([
  { situation: 'flows freely', value: 1_020, held: {} },
  {
    situation: 'is paused',
    value: 20,
    held: { 'trunkline_queue_paused_timestamp_seconds{queue="orders"}': '60x10' },
  },
  {
    situation: 'has just been at a limit',
    value: 21,
    held: { 'trunkline_queue_limited{queue="orders",limit="max_per_second"}': '1x8 0 0' },
  },
  {
    situation: 'is below its limit',
    value: 1_020,
    held: { 'trunkline_queue_limited{queue="orders",limit="max_per_second"}': '0x10' },
  },
])('KEDA scales for $value messages when a queue $situation', async ({ value, held }) => {
  const { spec } = parse(await readFile(join(deploy, 'keda/consumers-prometheus.yaml'), 'utf8'));
  const series = {
    'trunkline_queue_messages{queue="orders",state="visible"}': '1000x10',
    'trunkline_queue_messages{queue="orders",state="in_flight"}': '50x10',
    'trunkline_queue_retrying_messages{queue="orders"}': '30x10',
    ...held,
  };
  await expectValue(series, spec.triggers[0].metadata.query, 10, value);
});

describe.runIf(hasPromtool)('TrunklineMessagesKeepFailing', () => {
  it.each([
    { situation: 'most attempts fail', fires: true, sent: 20, deleted: 5, failed: 60, stored: 90 },
    {
      situation: 'each message is dead-lettered at once',
      fires: true,
      sent: 10,
      deleted: 0,
      failed: 10,
      stored: 0,
    },
    {
      situation: 'most attempts time out',
      fires: true,
      sent: 20,
      deleted: 5,
      failed: 0,
      timed_out: 60,
      stored: 90,
    },
    { situation: 'a backlog fails', fires: true, sent: 0, deleted: 0, failed: 100, stored: 500 },
    {
      situation: 'a busy queue has some failures',
      fires: false,
      sent: 1000,
      deleted: 1000,
      failed: 50,
      stored: 90,
    },
    {
      situation: 'one message of a quiet queue keeps failing',
      fires: false,
      sent: 1,
      deleted: 1,
      failed: 2,
      stored: 2,
    },
    {
      situation: 'one message is retried every second',
      fires: false,
      sent: 0,
      deleted: 0,
      failed: 60,
      stored: 1,
    },
    { situation: 'the queue is idle', fires: false, sent: 0, deleted: 0, failed: 0, stored: 0 },
  ])('fires: $fires, when $situation', async ({ situation: _, fires, stored, ...perMinute }) => {
    const series: Record<string, string> = {};
    for (const instance of ['a', 'b']) {
      const labels = `account="1",queue="orders",instance="${instance}"`;
      series[`trunkline_queue_messages{${labels},state="in_flight"}`] = `${stored}x30`;
      for (const [outcome, count] of Object.entries({ timed_out: 0, ...perMinute })) {
        series[`trunkline_queue_messages_${outcome}_total{${labels}}`] = `0+${count}x30`;
      }
    }
    await expectAlerts('TrunklineMessagesKeepFailing', series, Number(fires));
  });

  it.each([
    { situation: 'a backlog hides the timeouts', fires: true, stored: 5_000, isPaused: false },
    { situation: 'the queue has few messages', fires: false, stored: 2, isPaused: false },
    { situation: 'the queue was paused', fires: false, stored: 5_000, isPaused: true },
  ])('fires: $fires, for a failing queue when $situation', async ({ fires, stored, isPaused }) => {
    const labels = 'account="1",queue="orders"';
    const series = {
      [`trunkline_queue_problem{${labels},problem="failing"}`]: '1x30',
      [`trunkline_queue_messages{${labels},state="visible"}`]: `${stored}x30`,
      ...(isPaused && { [`trunkline_queue_paused_timestamp_seconds{${labels}}`]: '60x30' }),
    };
    await expectAlerts('TrunklineMessagesKeepFailing', series, Number(fires));
  });
});

it.runIf(hasPromtool)('names the cause in TrunklineMessagesWait, if it is known', async () => {
  const input_series = [
    'trunkline_queue_oldest_visible_age_seconds{account="1",queue="held"}',
    'trunkline_queue_oldest_visible_age_seconds{account="1",queue="other"}',
    'trunkline_queue_problem{account="1",queue="held",problem="paused",instance="a"}',
    'trunkline_queue_problem{account="1",queue="held",problem="paused",instance="b"}',
    'trunkline_queue_problem{account="1",queue="held",problem="dead_letters"}',
    'trunkline_queue_problem{account="1",queue="other",problem="paused",trunkline_installation="b"}',
  ].map((series) => ({ series, values: series.includes('problem') ? '1x10' : '1200x10' }));
  const exp_alerts = Object.entries({ held: ' Cause: paused.', other: '' }).map(
    ([queue, cause]) => ({
      exp_labels: { account: '1', queue, severity: 'warning' },
      exp_annotations: {
        summary: `A message in ${queue} has been visible for 20m 0s, and nobody has received it.${cause}`,
      },
    }),
  );
  const check = { alertname: 'TrunklineMessagesWait', eval_time: '10m', exp_alerts };
  await expectToPass(['test', 'rules'], {
    rule_files: [join(deploy, 'prometheus/alerts.yml')],
    tests: [{ interval: '1m', input_series, alert_rule_test: [check] }],
  });
});

it.runIf(hasPromtool)('keeps TrunklineQueueHasProblem firing when the cause changes', async () => {
  const input_series = Object.entries({
    'queue="orders",problem="unattended",severity="problem"': '1x4 stale',
    'queue="orders",problem="behind",severity="problem"': '_x5 1x5',
    'queue="orders",problem="dead_letters",severity="notice"': '1x10',
    'queue="nightly",problem="unattended",severity="notice"': '1x10',
  }).map(([labels, values]) => ({
    series: `trunkline_queue_problem{account="1",${labels}}`,
    values,
  }));
  const alert_rule_test = Object.entries({ '2m': 'unattended', '5m': 'behind' }).map(
    ([eval_time, cause]) => ({
      alertname: 'TrunklineQueueHasProblem',
      eval_time,
      exp_alerts: [
        {
          exp_labels: { account: '1', queue: 'orders', severity: 'warning' },
          exp_annotations: { summary: `orders needs attention. Cause: ${cause}.` },
        },
      ],
    }),
  );
  await expectToPass(['test', 'rules'], {
    rule_files: [join(deploy, 'prometheus/alerts.yml')],
    tests: [{ interval: '1m', input_series, alert_rule_test }],
  });
});

it.runIf(hasPromtool).each([
  ['TrunklineMessagesWait', { oldest_visible_age_seconds: '1200x30' }],
  ['TrunklineQueueIsPaused', { paused_timestamp_seconds: '-3600x30' }],
  [
    'TrunklineMessagesKeepFailing',
    {
      messages_failed_total: '0+60x30',
      messages_timed_out_total: '0x30',
      messages_deleted_total: '0x30',
    },
  ],
  ['TrunklineMessagesKeepFailing', { problem: '1x30', messages: '5000x30' }],
])('fires %s only for the queue without a deadline, given %o', async (name, metrics) => {
  const series: Record<string, string> = {
    'trunkline_queue_finish_within_info{queue="tagged",finish_within="24h"}': '1x30',
  };
  for (const queue of ['tagged', 'untagged']) {
    for (const [metric, values] of Object.entries(metrics)) {
      series[`trunkline_queue_${metric}{queue="${queue}",problem="failing",state="visible"}`] =
        values;
    }
  }
  await expectAlerts(name, series, 1);
});

/** Matches an aggregation or a join that drops the label. */
const mergesInstallations =
  /\b(sum|min|max|avg|count|group) ?\(|\b(by|on) \((?!trunkline_installation)/;

describe.runIf(hasPromtool)('Installations that share a Prometheus', () => {
  const info = 'trunkline_build_info{}';
  const application = 'trunkline_build_info{trunkline_component="library"}';
  const healthy = { [info]: '1x30' };
  const lost = { [info]: '1x5 stale' };

  /** Returns the series of two replicas. */
  function replicas(
    name: string,
    series: Record<string, string>,
    host = name,
  ): Record<string, string> {
    const label = name && `trunkline_installation="${name}",`;
    return Object.fromEntries(
      Object.entries(series).flatMap(([metric, values]) =>
        [1, 2].map((n) => [metric.replace('{', `{${label}instance="${host}${n}",`), values]),
      ),
    );
  }
  const podIn = (namespace: string): string =>
    `trunkline_build_info{namespace="${namespace}",service="trunkline-admin"}`;
  const staging = replicas('staging', healthy);

  it.each<[string, Record<string, string>[], string[]]>([
    [
      'one loses its servers',
      [staging, replicas('live', { ...lost, [application]: '1x30' })],
      ['live'],
    ],
    [
      'one loses its applications',
      [staging, replicas('live', { [application]: '1x5 stale' })],
      ['live'],
    ],
    ['one has never answered', [staging, replicas('live', { 'up{}': '0x30' })], ['live']],
    ['the one without a label is lost', [staging, replicas('', lost)], ['']],
    ['all are lost', [replicas('staging', lost), replicas('live', lost)], ['live', 'staging']],
    ['none is known', [], ['']],
    [
      'a Helm upgrade adds the label and replaces the pods',
      [replicas('', { [podIn('a')]: '1x5 stale' }), replicas('live', { [podIn('a')]: '_x6 1x24' })],
      [],
    ],
    [
      'only the pods of another namespace remain',
      [replicas('', { [podIn('a')]: '1x5 stale' }), replicas('staging', { [podIn('b')]: '1x30' })],
      [''],
    ],
    [
      'targets are given the label',
      [replicas('', lost, 'live'), replicas('live', { [info]: '_x6 1x24' })],
      [],
    ],
  ])('reports those that are down when %s', async (_, series, names) => {
    const alerts = 'ALERTS{alertname="TrunklineIsDown",alertstate="firing"}';
    const found = names.map(
      (name) => `count(${alerts.replace('{', `{trunkline_installation="${name}",`)})`,
    );
    const expr = [`(count(${alerts}) or vector(0))`, ...found].join(' and ');
    await expectValue(Object.assign({}, ...series), expr, 25, names.length);
  });

  it('fires once for each installation, whatever the queue of that name is in another', async () => {
    const late = { 'trunkline_queue_oldest_visible_age_seconds{queue="orders"}': '1200x30' };
    const tagged = { ...late, 'trunkline_queue_finish_within_info{queue="orders"}': '1x30' };
    const series = { ...replicas('a', late), ...replicas('b', late), ...replicas('c', tagged) };
    await expectAlerts('TrunklineMessagesWait', series, 2);
  });

  it('merges them in no rule but the one that compares them', async () => {
    const { groups } = parse(await readFile(join(deploy, 'prometheus/alerts.yml'), 'utf8'));
    const rules: { expr: string }[] = groups[0].rules;
    expect(rules.filter(({ expr }) => mergesInstallations.test(expr))).toMatchObject([
      { alert: 'TrunklineIsDown' },
    ]);
  });
});

describe.runIf(hasPromtool)('The Grafana dashboard', async () => {
  const dashboard = await readFile(join(deploy, 'grafana/dashboard.json'), 'utf8');
  const panels: { targets?: { expr: string }[] }[] = JSON.parse(dashboard).panels;
  const queries = panels
    .flatMap(({ targets = [] }) => targets)
    .map(({ expr }) => expr.replaceAll('$__rate_interval', '5m'));

  it('applies its selectors to every metric, and never merges installations', () => {
    const text = queries.join('\n');
    const metrics = text.match(/\b(trunkline|process|nodejs)_(?!installation)\w+(\{.*?\})?/g) ?? [];
    expect(metrics.length).toBeGreaterThan(queries.length);
    const filter = 'trunkline_installation=~"$installation", job=~"$job"';
    expect(metrics.filter((metric) => !metric.includes(filter))).toEqual([]);
    expect(text).not.toMatch(mergesInstallations);
  });

  it('has only valid queries', async () => {
    const rules = queries.map((expr, index) => ({ record: `query_${index}`, expr }));
    await expectToPass(['check', 'rules'], { groups: [{ name: 'dashboard', rules }] });
  });

  // Prometheus 3 stores the bounds of buckets as floats.
  it.each(['0', '0.0'])('finds the empty receives in the bucket %s', async (bound) => {
    const series = {
      [`trunkline_request_messages_bucket{action="ReceiveMessage",le="${bound}"}`]: '0+15x10',
      'trunkline_request_messages_bucket{action="ReceiveMessage",le="10.0"}': '0+60x10',
      'trunkline_request_messages_count{action="ReceiveMessage"}': '0+60x10',
    };
    const query = queries.find((one) => one.includes('trunkline_request_messages_bucket'));
    await expectValue(series, query?.replace(/\$\w+/g, '.*') ?? '', 10, 0.25);
  });
});
