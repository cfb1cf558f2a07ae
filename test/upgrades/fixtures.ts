import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { Client } from 'pg';

export interface Recording {
  recordedAtMs: number;
}

/** Reads a fixture with every timestamp shifted, as if it had been recorded `ageMs` ago. */
export function readShifted<Fixture extends Recording>(file: URL, ageMs: number): Fixture {
  const text = gunzipSync(readFileSync(file)).toString();
  const shiftMs = Math.floor((Date.now() - ageMs - JSON.parse(text).recordedAtMs) / 1000) * 1000;
  // Replacing text also reaches the timestamps in the JSON of unfinished transfers.
  const timestamp = /(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d:\d\d)(?=(?:\.\d+)?(?:\+00|Z))/g;
  return JSON.parse(
    text.replaceAll(timestamp, (_all, day: string, time: string) =>
      new Date(Date.parse(`${day}T${time}Z`) + shiftMs).toISOString().slice(0, 19),
    ),
  );
}

/** Roles are shared by all databases of the server. */
export function createRole(name: string): string {
  return `do $$ begin
    create role ${name};
  exception when duplicate_object or unique_violation then null;
  end $$`;
}

export async function restoreDump(url: string, dump: string, role?: string): Promise<void> {
  const client = new Client(url);
  await client.connect();
  try {
    // The releases that wrote the dumps created this role, and gave it privileges.
    await client.query(createRole('trunkline_app'));
    if (role !== undefined) {
      await client.query(createRole(role));
    }
    await client.query(dump);
  } finally {
    await client.end();
  }
}
