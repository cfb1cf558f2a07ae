import type { Client } from 'pg';

/** Replaces the null tests of a queue's columns with constants, to show what a feature costs queues that lack it. */
export async function removeChecks(
  client: Client,
  functionPattern: string,
  columnPattern: string,
): Promise<void> {
  const check = String.raw`(?:\(\w+\)|\w+)\.(?:${columnPattern}) is `;
  const { rows } = await client.query<{ text: string }>(
    'select pg_get_functiondef(oid) as text from pg_proc where proname ~ $1 and prosrc ~ $2',
    [functionPattern, check],
  );
  if (rows.length === 0) {
    throw new Error(`No function that matches ${functionPattern} tests ${columnPattern}.`);
  }
  for (const { text } of rows) {
    await client.query(text.replace(new RegExp(check, 'g'), 'null is '));
  }
}
