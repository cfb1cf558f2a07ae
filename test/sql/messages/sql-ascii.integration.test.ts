import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { migrate } from '../../../src/entries/migrate/index.ts';
import { useDatabase } from '../../support/database.ts';
import { createQueue } from '../../support/sql-api-calls.ts';
import { createSchedule, overview, sendDue } from '../schedules/schedule-calls.ts';

const utf8 = useDatabase();

describe.each(['SQL_ASCII', 'UTF8'])('Shortened text in a %s database', (encoding) => {
  const url = new URL(utf8.url);
  url.pathname += encoding === 'UTF8' ? '' : '_ascii';
  const client = new Client(url.href);

  beforeAll(async () => {
    if (encoding === 'SQL_ASCII') {
      const name = url.pathname.slice(1);
      await utf8.pool.query(
        `create database ${name} template template0 encoding 'SQL_ASCII' locale 'C'`,
      );
      await migrate(url.href);
    }
    await client.connect();
    await client.query(`select trunkline.create_queue('dead')`);
  });

  afterAll(async () => {
    await client.end();
    if (encoding === 'SQL_ASCII') {
      await utf8.pool.query(`drop database ${url.pathname.slice(1)} with (force)`);
    }
  });

  it('is searched by whole characters, whichever way JSON spells them', async () => {
    await client.query(`select trunkline.create_queue('escaped')`);
    await client.query(`select trunkline.send('escaped', $1::text)`, [
      '"\\u00fc \\ud83d\\ude82 東"',
    ]);
    const { rows } = await client.query(
      `select messages from trunkline.search_messages('escaped', '{"text": "ü 🚂 東"}')`,
    );
    await client.query(`select trunkline.delete_queue('escaped')`);
    expect(rows[0].messages).toHaveLength(1);
  });

  it('is erased by whole words, and never skipped for its escapes', async () => {
    const erase = (text: string) =>
      client.query(`select message_count::integer from trunkline.erase_matching($1, 'words')`, [
        { text, match: 'words' },
      ]);
    await client.query(`select trunkline.create_queue('words')`);
    await client.query(`select trunkline.send_message_batch('words', $1::text[])`, [
      ['José', 'éJos', '"Jos \\u00fc"', '"Zo\\u00eb"'],
    ]);
    expect((await erase('Jos')).rows).toEqual([{ message_count: 1 }]);
    const outcome = await erase('Zoë').then(
      ({ rowCount }) => rowCount,
      ({ code }) => code,
    );
    await client.query(`select trunkline.delete_queue('words')`);
    expect(outcome).toBe(encoding === 'UTF8' ? 1 : 'TQ012');
  });

  /** SQL_ASCII counts bytes, and UTF8 counts characters. */
  function shortened(text: string, limit: number): string {
    return encoding === 'UTF8'
      ? [...text].slice(0, limit).join('')
      : new TextDecoder().decode(Buffer.from(text).subarray(0, limit), { stream: true });
  }

  it.each([
    ['trunkline._bounded_error($1)', 1024],
    ['trunkline._failure_reason($1)', 200],
    [
      `trunkline._last_error(
        null, jsonb_build_object('DeadLetterReason', jsonb_build_object('StringValue', $1::text))
      )`,
      1024,
    ],
    [`trunkline._take_stack_trace() from set_config('trunkline.stack_trace', $1, true)`, 4096],
    [`(trunkline._act_for($1, 'cli')::text[])[1]`, 300],
  ])('ends on a whole character in %s', async (expression, limit) => {
    // The code point of © is in the range of the bytes that continue a character.
    for (const character of ['©', '失', '😀']) {
      for (let padding = limit - 9; padding <= limit; padding++) {
        const text = 'x'.repeat(padding) + character.repeat(2);
        const { rows } = await client.query({
          text: `select ${expression}`,
          values: [text],
          rowMode: 'array',
        });
        expect(rows).toEqual([[shortened(text, limit)]]);
      }
    }
  });

  it('can be read from the reports of dead letters', async () => {
    const error = '失'.repeat(1100);
    await client.query(
      `select trunkline.create_queue('q', '{"RedrivePolicy": {"deadLetterTargetArn": "dead", "maxReceiveCount": 1}}');
      select trunkline.send('q', 'x')`,
    );
    await client.query(
      `select trunkline.dead_letter_message('q', receipt_handle, $1) from trunkline.receive_message('q')`,
      [error],
    );
    const { rows } = await client.query(
      `select message.*, reasons.reason as grouped_reason
      from trunkline.queue_messages as message, trunkline.dead_letter_reasons as reasons`,
    );
    expect(rows).toMatchObject([
      { last_error: shortened(error, 1024), grouped_reason: shortened(error, 200) },
    ]);
  });

  it('can be read from a failing schedule', async () => {
    const name = await createSchedule(client, { queue_name: await createQueue(client) });
    const error = '失'.repeat(600);
    await client.query(
      `begin;
      create function public.refuse() returns trigger language plpgsql as $$ begin raise '${error}'; end $$;
      create trigger refuse before insert on trunkline.messages execute function public.refuse()`,
    );
    await sendDue(client);
    expect(await overview(client, name)).toMatchObject({ last_error: shortened(error, 500) });
    await client.query('rollback');
  });
});
