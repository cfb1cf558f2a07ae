import { expect, it, onTestFinished, vi } from 'vitest';
import { Publisher } from '../../../src/engine/topics/publisher.ts';
import { useDatabase } from '../../support/database.ts';
import { inMainDatabase } from '../../support/other-databases.ts';
import { useServer } from '../../support/server.ts';
import { openClients, outcomeOf } from './clients.ts';

const database = useDatabase();
const server = useServer(database, { logLevel: 'silent' });

/** Holds publishes back until this many have arrived, so that they share a statement. */
function gatherPublishes(count: number): void {
  const { publish } = Publisher.prototype;
  const waiting: (() => void)[] = [];
  const spy = vi.spyOn(Publisher.prototype, 'publish').mockImplementation(async function (
    this: Publisher,
    ...parameters
  ) {
    await new Promise<void>((resolve) => {
      if (waiting.push(resolve) === count) {
        for (const release of waiting) {
          release();
        }
      }
    });
    return await publish.apply(this, parameters);
  });
  onTestFinished(() => spy.mockRestore());
}

it.each([
  ['times out', '{"a":1,"fail":"57014"}', '503'],
  ['runs out of memory', '{"a":1,"fail":"53200"}', '503'],
  ['cannot be filtered', `{"a":${'['.repeat(200)}${']'.repeat(200)}}`, '400'],
])('delivers the publishes that are batched with one that %s', async (_, odd, status) => {
  const { sns, createTopic, createQueue, subscribe } = openClients(server.url);
  const [TopicArn, queue] = [await createTopic(), await createQueue(undefined, inMainDatabase)];
  await subscribe(TopicArn, queue.arn, {
    FilterPolicy: '{"a":[1]}',
    FilterPolicyScope: 'MessageBody',
  });
  await database.pool.query(`
    create or replace function public.fail() returns trigger language plpgsql
    as $$ begin raise exception using errcode = new.body::json ->> 'fail'; end $$;
    create or replace trigger fail before insert on trunkline.messages
    for each row when (new.body like '%fail%') execute function public.fail()`);

  const ordinary = ['{"a":1,"n":1}', '{"a":1,"n":2}'];
  gatherPublishes(3);
  const outcomes = await Promise.all(
    [odd, ...ordinary].map((Message) => outcomeOf(sns.publish({ TopicArn, Message }))),
  );
  expect(outcomes).toEqual([expect.stringContaining(status), 'OK', 'OK']);
  expect((await queue.bodies()).sort()).toEqual(ordinary);
});
