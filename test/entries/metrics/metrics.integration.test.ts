import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import express from 'express';
import fastify from 'fastify';
import { Hono } from 'hono';
import { AggregatorRegistry, Gauge, type OpenMetricsContentType, Registry } from 'prom-client';
import { beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { createMetrics, type MetricsHandler } from '../../../src/entries/metrics/index.ts';
import { foldAllCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { useDatabaseProxy } from '../../support/database-proxy.ts';
import { program, usePgBouncer } from '../../support/pgbouncer-process.ts';
import { prerequisite } from '../../support/prerequisites.ts';
import { isRunnable } from '../../support/programs.ts';
import { openSession } from '../../support/sessions.ts';

const database = useDatabase();
const empty = useDatabase({ isMigrated: false });
const proxy = useDatabaseProxy(database);
const { pool } = database;

const up = '\ntrunkline_database_up 1\n';
const down = '\ntrunkline_database_up 0\n';
const orders = 'account="000000000000",queue="orders"';
const patience = { timeout: 60_000, interval: 100 };

function withRole(role: string, databaseUrl = database.url): string {
  return `${databaseUrl}${databaseUrl.includes('?') ? '&' : '?'}options=-c%20role%3D${role}`;
}

function open(databaseUrl = withRole('trunkline_report'), queueLimit?: number): MetricsHandler {
  const metrics = createMetrics({ databaseUrl, queueLimit });
  onTestFinished(() => metrics.close());
  return metrics;
}

/** A scrape has a deadline, which a busy machine can miss, so this repeats it until it has all the parts. */
function scrapeUntil(
  scrape: () => Promise<string>,
  ...parts: (string | RegExp)[]
): Promise<string> {
  return vi.waitFor(async () => {
    const text = await scrape();
    for (const part of parts) {
      expect(text).toMatch(part);
    }
    return text;
  }, patience);
}

function recordWarnings(): string[] {
  const warnings: string[] = [];
  const spy = vi
    .spyOn(process, 'emitWarning')
    .mockImplementation((text) => void warnings.push(`${text}`));
  onTestFinished(() => spy.mockRestore());
  return warnings;
}

async function countConnections(): Promise<number> {
  const { rows } = await pool.query(
    `select from pg_stat_activity where datname = current_database() and application_name = 'trunkline metrics'`,
  );
  return rows.length;
}

beforeAll(async () => {
  await pool.query(`
    select trunkline.create_queue('failed');
    select trunkline.create_queue('orders', jsonb_build_object('RedrivePolicy', json_build_object(
      'deadLetterTargetArn', 'arn:aws:sqs:us-east-1:000000000000:failed', 'maxReceiveCount', 1
    )::text));
    select trunkline.tag_queue('orders', '{"trunkline:finish-within": "15m"}');
    select trunkline.set_queue_limits('orders', max_in_flight => 5);
    select trunkline.send_message('orders', 'secret body') from generate_series(1, 3)`);
  await pool.query(
    `select trunkline.dead_letter_message('orders', receipt_handle, 'secret error') from trunkline.receive_message('orders')`,
  );
  await pool.query(`select trunkline.pause_queue('orders')`);
});

beforeEach(() => foldAllCountDeltas(pool));

it('reports everything to a role that has only trunkline_report', async () => {
  const warnings = recordWarnings();
  const text = await scrapeUntil(
    open().text,
    up,
    /^trunkline_build_info\{version="[\d.]+",trunkline_component="library"\} 1$/m,
    `trunkline_queue_messages{${orders},state="visible"} 2\n`,
    `trunkline_queue_messages_sent_total{${orders}} 3\n`,
    `trunkline_queue_limit{${orders},limit="max_in_flight"} 5\n`,
    `trunkline_queue_finish_within_info{${orders},finish_within="15m"} 1\n`,
    `trunkline_queue_paused_timestamp_seconds{${orders},`,
    `trunkline_queue_problem{${orders},problem="dead_letters"`,
    'queue="failed",source="orders"} 1\n',
    '\ntrunkline_schedules_failing 0\n',
    '\ntrunkline_commit_horizon_lag_seconds 0\n',
    /^trunkline_dead_message_rows \d/m,
  );
  expect(warnings.filter((warning) => warning.includes('permission'))).toEqual([]);
  expect(text).not.toContain('secret');
  const session = await openSession(database);
  await session.query('set role trunkline_report');
  const { rows } = await session.query(
    'select trunkline._report_queue_metrics(100)::text as report',
  );
  expect(rows[0].report).not.toContain('secret');
});

it('reports no more queues than queueLimit', async () => {
  const text = await scrapeUntil(open(undefined, 1).text, up);
  expect(text.match(/^trunkline_queue_messages_sent_total\S+/gm)).toEqual([
    `trunkline_queue_messages_sent_total{${orders}}`,
  ]);
});

it("sees the owner's open transactions, but does not blame one for stopped maintenance", async () => {
  const session = await openSession(database);
  await pool.query(`select trunkline.create_queue('slow'), trunkline.create_queue('quick')`);
  await session.query(
    `begin isolation level repeatable read; select trunkline.send_message('slow', 'x')`,
  );
  await pool.query(`select trunkline.send_message('quick', 'x')`);
  await pool.query('select trunkline._advance_commit_horizon()');
  await scrapeUntil(
    open().text,
    /^trunkline_commit_horizon_lag_seconds [\d.]*[1-9]/m,
    /^trunkline_oldest_snapshot_age_seconds [\d.]*[1-9]/m,
  );
  await session.query('rollback');
  await scrapeUntil(open().text, '\ntrunkline_commit_horizon_lag_seconds 0\n');
});

it('is a handler for node:http, Express, Fastify, Hono and Next.js', async () => {
  const metrics = open();
  const listen = async (listener: RequestListener): Promise<string> => {
    const server = createServer(listener);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => server.close().closeAllConnections());
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}/metrics`;
  };
  const app = fastify().get('/metrics', metrics);
  await app.ready();
  const responses: Response[] = [
    await fetch(await listen(metrics)),
    await fetch(await listen(express().get('/metrics', metrics))),
    await fetch(await listen(app.routing)),
    await new Hono().get('/metrics', metrics).request('/metrics'),
    await metrics(new Request('http://localhost/metrics'), { params: Promise.resolve({}) }),
  ];
  for (const response of responses) {
    expect(response.status).toBe(200);
    expect(response.headers.get('content-type')).toBe(Registry.PROMETHEUS_CONTENT_TYPE);
    expect(await response.text()).toContain('\ntrunkline_build_info{');
  }
});

it('shares a query between concurrent scrapes, and keeps one connection until it is closed', async () => {
  const sent: string[] = [];
  proxy.onSent = (text) => sent.push(text);
  const metrics = open(proxy.url);
  await Promise.all(Array.from({ length: 20 }, () => metrics.text()));
  expect(sent.filter((text) => text.includes('_report_queue_metrics')).length).toBeLessThan(2);
  await scrapeUntil(metrics.text, up);
  await expect.poll(countConnections, patience).toBe(1);
  await metrics.close();
  await expect.poll(countConnections, patience).toBe(0);
});

describe("In the application's registry", () => {
  it('joins its metrics and default labels, and connects only for a scrape', async () => {
    const registry = new Registry();
    registry.setDefaultLabels({ app: 'shop' });
    new Gauge({ name: 'carts', help: 'Carts.', registers: [registry] }).set(7);
    const sent: string[] = [];
    proxy.onSent = (text) => sent.push(text);
    await open(proxy.url).addTo(registry);
    expect(sent).toEqual([]);
    await scrapeUntil(
      () => registry.metrics(),
      'carts{app="shop"} 7',
      'trunkline_database_up{app="shop"} 1',
    );
  });

  it('writes OpenMetrics', async () => {
    const registry = new Registry<OpenMetricsContentType>();
    registry.setContentType(Registry.OPENMETRICS_CONTENT_TYPE);
    await open().addTo(registry);
    await scrapeUntil(
      () => registry.metrics(),
      '# TYPE trunkline_queue_messages_sent counter\n',
      `trunkline_queue_messages_sent_total{${orders}} 3\n`,
    );
  });

  it('is counted once by a cluster', async () => {
    const registry = new Registry();
    await open().addTo(registry);
    await scrapeUntil(async () => {
      const ofWorker = await registry.getMetricsAsJSON();
      return await AggregatorRegistry.aggregate([ofWorker, ofWorker]).metrics();
    }, `trunkline_queue_messages_sent_total{${orders}} 3\n`);
  });

  it('replaces the metrics from before a hot reload, and leaves when it is closed', async () => {
    const registry = new Registry();
    const [before, after] = [open(), open()];
    await before.addTo(registry);
    await after.addTo(registry);
    await before.close();
    await scrapeUntil(() => registry.metrics(), up);
    await after.close();
    expect(registry.getMetricsAsArray()).toEqual([]);
  });
});

describe('When the database fails', () => {
  it('warns once of each outage, leaves out what it cannot know, and recovers', async () => {
    const warnings = recordWarnings();
    onTestFinished(() => proxy.refuse(false));
    const metrics = open(proxy.url);
    proxy.refuse(true);
    await metrics.text();
    const text = await metrics.text();
    expect(text.match(/^trunkline_\w+/gm)).toEqual([
      'trunkline_database_up',
      'trunkline_build_info',
    ]);
    expect(text).toContain(down);
    expect(warnings).toEqual([expect.stringContaining('Cannot read metrics')]);

    proxy.refuse(false);
    await scrapeUntil(
      metrics.text,
      up,
      'problem="dead_letters"',
      /^trunkline_schedules_failing/m,
      /^trunkline_commit/m,
    );
    warnings.length = 0;
    proxy.refuse(true);
    await scrapeUntil(metrics.text, down);
    expect(warnings).toHaveLength(1);
  });

  it('answers while a lock blocks its queries, which the database then ends', async () => {
    const session = await openSession(database);
    await session.query('begin; lock table trunkline.queue_progress');
    const warnings = recordWarnings();
    const metrics = open();
    expect(await metrics.text()).toContain(down);
    await scrapeUntil(async () => (await metrics.text()) && warnings.join(), 'statement timeout');
    // The query for problems is still waiting.
    await metrics.close();
    await session.query('rollback');
  });

  it.each([
    ['without a schema', () => empty.url, 'call migrate()'],
    ['without the role', () => withRole('trunkline_messages'), 'Grant the role trunkline_report'],
  ])('says what to do %s', async (_situation, url, advice) => {
    const warnings = recordWarnings();
    const metrics = open(url());
    expect(await metrics.text()).toContain(down);
    await scrapeUntil(async () => (await metrics.text()) && warnings.join(), advice);
    expect(warnings.filter((warning) => warning.includes(advice))).toHaveLength(1);
  });

  it('asks for the migration of an older schema, and then recovers', async () => {
    const warnings = recordWarnings();
    await pool.query('alter function trunkline._report_queue_metrics rename to absent');
    const metrics = open();
    await scrapeUntil(async () => (await metrics.text()) + warnings.join(), down, 'call migrate()');
    await pool.query('alter function trunkline.absent rename to _report_queue_metrics');
    await scrapeUntil(metrics.text, up);
  });
});

describe.runIf(prerequisite(program, isRunnable(program, '--version')))('Behind PgBouncer', () => {
  const bouncer = usePgBouncer(database, 1);

  it('works for two replicas that share one session', async () => {
    for (const metrics of [open(bouncer.url), open(bouncer.url)]) {
      await scrapeUntil(metrics.text, up, 'problem="dead_letters"');
    }
  });
});

it('rejects invalid options', async () => {
  expect(() => createMetrics(undefined as never)).toThrow('needs databaseUrl');
  expect(() => createMetrics({ databaseUrl: '' })).toThrow('needs databaseUrl');
  expect(() => open(undefined, 1_001)).toThrow('queueLimit');
  await expect(open().addTo({} as never)).rejects.toThrow('needs a Registry');
});

it('refuses a misspelled option', () => {
  const options = { databaseUrl: database.url, queuelimit: 5 };
  expect(() => createMetrics(options)).toThrow('queuelimit. Did you mean queueLimit?');
});
