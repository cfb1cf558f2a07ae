import { describe, expect, it } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { applyText } from '../declared-queues/apply-text.ts';

const { pool, url } = useDatabase();
const trunkline = new Trunkline(pool);
const apply = (text: string, isDryRun = false) => applyText(text, { DATABASE_URL: url }, isDryRun);

const events = (filter: string) => `
queues: { billing: {}, mail: {}, failed: {} }
topics:
  events:
    attributes: { DisplayName: Events, ContentBasedDeduplication: false }
    tags: { team: shop }
    subscriptions:
      billing:
        attributes:
          RawMessageDelivery: True
          FilterPolicyScope: MessageBody
          FilterPolicy: ${filter}
          RedrivePolicy: { deadLetterTargetArn: failed }
  audit.fifo:
    subscriptions: [mail]
`;

it('previews, creates and updates topics, and deletes nothing', async () => {
  const file = events('{ code: [5, 007, null] }');
  const preview = await apply(file, true);
  expect([await trunkline.listTopics(), await trunkline.listQueues()]).toEqual([[], []]);
  expect(await apply(file)).toEqual(preview);
  expect(preview.slice(3)).toEqual([
    '+ topic events\n    DisplayName: Events\n    tag team: shop',
    expect.stringMatching(/^\+ subscription events → billing\n.*\[5,"007",null\].*:failed"/s),
    '+ topic audit.fifo',
    '+ subscription audit.fifo → mail',
  ]);
  expect(await apply(file)).toEqual([]);

  const entries = [{ message: '{"code":5}' }, { message: '{"code":7}' }];
  await trunkline.publishBatch({ topicName: 'events', entries });
  const { rows } = await pool.query(`select body from trunkline.receive_message('billing', 10)`);
  expect(rows).toEqual([{ body: '{"code":5}' }]);

  expect(await apply(events('{ code: ["5", 007, null] }'))).toEqual([
    '~ subscription events → billing\n    FilterPolicy: {"code":[5,"007",null]} → {"code":["5","007",null]}',
  ]);
  expect(await apply(events('{}'))).toHaveLength(1);
  expect(await apply(events('{}'))).toEqual([]);
  expect(await apply('topics: { events: {} }')).toEqual([]);
  expect(await trunkline.listSubscriptions({ topicName: 'events' })).toHaveLength(1);
});

it('takes over a subscription that depended on the queue policy', async () => {
  await apply('{ queues: { taken: {} }, topics: { taken: {} } }');
  await pool.query(
    `select trunkline._subscribe('000000000000', 'taken', 'arn:aws:sqs:us-east-1:000000000000:taken', '{}', 'policy', null)`,
  );
  const publish = () => trunkline.publish({ topicName: 'taken', message: 'a' });
  await expect(publish()).rejects.toThrow();
  expect(await apply('topics: { taken: { subscriptions: [taken] } }')).toEqual([
    '~ subscription taken → taken',
  ]);
  await publish();
});

it('lets several servers apply the same file at once', async () => {
  const file = '{ queues: { raced: {} }, topics: { raced: { subscriptions: [raced] } } }';
  await Promise.all([apply(file), apply(file), apply(file)]);
  expect(await trunkline.listSubscriptions({ topicName: 'raced' })).toHaveLength(1);
});

describe('reports the line and changes nothing', () => {
  it.each([
    ['subscription: {}', /:4: Only attributes, tags and subscriptions/],
    ['subscriptions: [{ queue: new }]', /:4: Expected a queue name/],
    ['subscriptions: [nwe]', /:4: nwe: The queue nwe does not exist/],
    [
      'subscriptions: { new: { attributes: { RedrivePolicy: { deadLetterTargetArn: x } } } }',
      /:4: new: The queue x does not/,
    ],
    [
      'subscriptions: { new: { attributes: { FilterPolicy: { a: b } } } }',
      /:4: new: .*FilterPolicy/,
    ],
    ['attributes: { Color: red }', /:4: new: .*Unknown topic attribute Color/],
    ['attributes: { FifoTopic: true }', /:4: new: .*suffix .fifo/],
  ])('for %s', async (member, message) => {
    await expect(apply(`queues: { new: {} }\ntopics:\n  new:\n    ${member}`)).rejects.toThrow(
      message,
    );
    expect([...(await trunkline.listTopics()), ...(await trunkline.listQueues())]).not.toContain(
      'new',
    );
  });
});
