import { spawnSync } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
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
    const input_series = ['a', 'b'].flatMap((instance) => {
      const labels = `account="1",queue="orders",instance="${instance}"`;
      return [
        {
          series: `trunkline_queue_messages{${labels},state="in_flight"}`,
          values: `${stored}+0x30`,
        },
        ...Object.entries(perMinute).map(([outcome, count]) => ({
          series: `trunkline_queue_messages_${outcome}_total{${labels}}`,
          values: `0+${count}x30`,
        })),
      ];
    });
    const check = {
      expr: 'count(ALERTS{alertname="TrunklineMessagesKeepFailing",alertstate="firing"})',
      eval_time: '25m',
      exp_samples: fires ? [{ labels: '{}', value: 1 }] : [],
    };
    await expectToPass(['test', 'rules'], {
      rule_files: [join(deploy, 'prometheus/alerts.yml')],
      tests: [{ interval: '1m', input_series, promql_expr_test: [check] }],
    });
  });
});

it.runIf(hasPromtool)('has only valid queries in the Grafana dashboard', async () => {
  const dashboard = await readFile(join(deploy, 'grafana/dashboard.json'), 'utf8');
  const panels: { targets?: { expr: string }[] }[] = JSON.parse(dashboard).panels;
  const rules = panels
    .flatMap(({ targets = [] }) => targets)
    .map(({ expr }, index) => ({
      record: `query_${index}`,
      expr: expr.replaceAll('$__rate_interval', '5m'),
    }));
  await expectToPass(['check', 'rules'], { groups: [{ name: 'dashboard', rules }] });
});
