import { randomUUID } from 'node:crypto';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { runLength } from '../../support/run-length.ts';
import { receive } from '../../support/sql-api-calls.ts';
import { createArchivedPair, reapLocations } from './status-calls.ts';

const { pool } = useDatabase();

const maxReceiveCount = 2;

interface Modeled {
  place: 'queue' | 'dead';
  state: string;
  receives: number;
  errors: { attempt: number; error: string }[];
}

const step = fc.record({
  action: fc.constantFrom(
    ...(['send', 'send', 'keyed', 'keyed', 'fail', 'fail', 'fail', 'fail', 'delete'] as const),
    ...(['give up', 'release', 'discard', 'redrive', 'purge', 'reap'] as const),
  ),
  place: fc.constantFrom(...(['queue', 'queue', 'dead'] as const)),
  pick: fc.nat(),
});

it.each([false, true])(
  'agrees with the history of every message, with isFifo %s',
  async (isFifo) => {
    const seen = new Set<string>();
    const history = fc.array(step, { minLength: 40, maxLength: 60 });
    await fc.assert(
      fc.property(history, async (steps) => {
        const names = await createArchivedPair(pool, { isFifo, maxReceiveCount });
        const model = new Map<string, Modeled>();
        const run = async (call: string, ...values: unknown[]) =>
          (await pool.query(`select * from trunkline.${call}`, values)).rows;
        const add = (id: string) =>
          model.set(
            id,
            model.get(id) ?? { place: 'queue', state: 'visible', receives: 0, errors: [] },
          );

        for (const { action, place, pick } of steps) {
          const name = names[place];
          const waiting = [...model].filter(
            ([, one]) => one.place === place && one.state === 'visible',
          );
          const [pickedId, picked] = waiting[pick % waiting.length] ?? [];
          if (action === 'send' || action === 'keyed') {
            const [sent] = await (action === 'send' || isFifo
              ? run('send_message($1, $2::text, message_group_id => $2)', names.queue, randomUUID())
              : run(`send_keyed_message($1, $2, 'a', 'replace')`, names.queue, `key${pick % 2}`));
            add(sent.message_id);
          } else if (action === 'reap') {
            await reapLocations(pool);
          } else if (action === 'purge') {
            // This ends the cooldown of an earlier purge.
            await pool.query(
              `update trunkline.queues set purged_at = now() - interval '1 hour' where name = $1`,
              [name],
            );
            await run('purge_queue($1)', name);
            for (const [, one] of waiting) {
              one.state = 'gone';
            }
          } else if (action === 'discard' && picked) {
            const [{ outcome }] = await run('discard_messages($1, $2::uuid[])', name, [pickedId]);
            picked.state = outcome;
            expect(outcome).toBe('discarded');
          } else if (action === 'redrive' && picked && place === 'dead') {
            await run('redrive_messages($1, $2::uuid[])', name, [pickedId]);
            picked.state = 'gone';
            const stored = await run('queue_messages where queue_name = $1', names.queue);
            for (const { message_id } of stored) {
              add(message_id);
            }
          } else if (picked) {
            const [received] = await receive(pool, name);
            const one = model.get(received?.message_id ?? '') as Modeled;
            const handle = received?.receipt_handle;
            const error = `error ${pick}`;
            one.receives += 1;
            if (action === 'delete') {
              await run('delete_message($1, $2)', name, handle);
              one.state = 'deleted';
            } else if (action === 'release') {
              await run('release_message($1, $2)', name, handle);
              one.receives -= 1;
            } else {
              const givesUp = action === 'give up' && place === 'queue';
              const ending = givesUp
                ? 'dead_letter_message($1, $2, $3)'
                : 'fail_message($1, $2, $3, 0)';
              await run(ending, name, handle, error);
              one.errors = [...one.errors, { attempt: one.receives, error }].slice(-5);
              one.place = givesUp || one.receives >= maxReceiveCount ? 'dead' : one.place;
            }
          }

          const { rows } = await pool.query(
            `select status.*, (select (message).queue_name from trunkline._search_all_queues(id)) as found_in
          from unnest($2::uuid[]) as id, trunkline.message_status($1, id) as status`,
            [names.queue, [...model.keys()]],
          );
          expect(rows).toMatchObject(
            [...model.values()].map((one) =>
              one.state === 'gone'
                ? { state: 'gone', receive_count: null, found_in: null }
                : {
                    state:
                      one.place === 'dead' && one.state === 'visible' ? 'dead_lettered' : one.state,
                    dead_letter_queue_name: one.place === 'dead' ? names.dead : null,
                    receive_count: one.receives,
                    errors: one.errors,
                    found_in: names[one.place],
                  },
            ),
          );
          for (const { state } of rows) {
            seen.add(state);
          }
        }
      }),
      { numRuns: runLength({ quick: 8, full: 80 }), endOnFailure: true },
    );
    expect([...seen].sort()).toEqual(['dead_lettered', 'deleted', 'discarded', 'gone', 'visible']);
  },
  runLength({ quick: 90_000, full: 600_000 }),
);
