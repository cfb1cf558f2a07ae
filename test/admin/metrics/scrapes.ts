import { expect } from 'vitest';
import type { ServerProcess } from '../../support/compiled-server.ts';

/** The URL that a server process printed. */
export function adminUrlOf(server: ServerProcess): string {
  const [, url = ''] = /Metrics and health checks are at (\S+)\.\s/.exec(server.output()) ?? [];
  return url;
}

/** Scrapes an admin port as Prometheus does. Returns the value of each series. */
export async function scrape(adminUrl: string): Promise<Map<string, number>> {
  const response = await fetch(`${adminUrl}/metrics`);
  expect(response.status).toBe(200);
  expect(response.headers.get('content-type')).toBe('text/plain; version=0.0.4; charset=utf-8');
  const lines = (await response.text()).split('\n').filter((line) => /^[^#]/.test(line));
  return new Map(
    lines.map((line) => {
      const [, series = '', value] = /^(.+) (\S+)$/.exec(line) ?? [];
      return [series, Number(value)];
    }),
  );
}

/** Adds up the series of a metric that have these labels. */
export function sum(series: Map<string, number>, name: string, ...labels: string[]): number {
  return [...series]
    .filter(([key]) => key.startsWith(`${name}{`) && labels.every((label) => key.includes(label)))
    .reduce((total, [, value]) => total + value, 0);
}
