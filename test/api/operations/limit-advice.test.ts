import { beforeAll, expect, it } from 'vitest';
import { explain } from '../../../src/cli/command-error.ts';
import { Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { call, createQueue } from '../../support/plain-requests.ts';
import { useServer } from '../../support/server.ts';

const database = useDatabase();
const server = useServer(database);
const trunkline = new Trunkline(database.pool);

const day = 86_400;
const large = 'x'.repeat(2 * 1_048_576);
const queueName = 'limits';
let QueueUrl: string;

beforeAll(async () => {
  QueueUrl = await createQueue(server.url, queueName);
});

const attribute = (name: string, value: number) =>
  [
    'SetQueueAttributes',
    { Attributes: { [name]: String(value) } },
    () => trunkline.setQueueAttributes({ queueName, attributes: { [name]: value } }),
  ] as const;

it.each([
  [
    'VISIBILITY_TIMEOUT_LIMIT_SECONDS',
    'ReceiveMessage',
    { VisibilityTimeout: day },
    () => trunkline.receiveMessages({ queueName, visibilityTimeout: day }),
  ],
  ['VISIBILITY_TIMEOUT_LIMIT_SECONDS', ...attribute('VisibilityTimeout', day)],
  ['MESSAGE_SIZE_LIMIT_BYTES', ...attribute('MaximumMessageSize', large.length)],
] as const)('names TRUNKLINE_%s when %s exceeds it', async (setting, action, input, inLibrary) => {
  const response = await call(server.url, action, { QueueUrl, ...input });
  const { message } = response.output;
  expect(message).toContain(`TRUNKLINE_${setting}`);
  await expect(inLibrary()).rejects.toMatchObject({
    message: expect.stringContaining(String(message)),
    cause: { message },
  });
});

it.each([
  [
    'DELAY_LIMIT_SECONDS',
    'SendMessage',
    { MessageBody: 'x', DelaySeconds: 3 * day },
    () => trunkline.sendMessage({ queueName, messageBody: 'x', delaySeconds: 3 * day }),
  ],
  ['DELAY_LIMIT_SECONDS', ...attribute('DelaySeconds', 3 * day)],
  ['RETENTION_LIMIT_SECONDS', ...attribute('MessageRetentionPeriod', 30 * day)],
] as const)(
  'applies TRUNKLINE_%s to %s only over HTTP',
  async (setting, action, input, inLibrary) => {
    const response = await call(server.url, action, { QueueUrl, ...input });
    expect(response.output['message']).toContain(`TRUNKLINE_${setting}`);
    await inLibrary();
  },
);

it("keeps AWS's exact message just past its limit", async () => {
  const message =
    'Value 901 for parameter DelaySeconds is invalid. Reason: DelaySeconds must be >= 0 and <= 900.';
  expect(
    await call(server.url, 'SendMessage', { QueueUrl, MessageBody: 'x', DelaySeconds: 901 }),
  ).toMatchObject({ output: { message } });
});

it('names the retention in the library and the CLI when a delay is too long', async () => {
  const error = await trunkline
    .sendMessage({ queueName, messageBody: 'x', delaySeconds: 90 * day })
    .catch((thrown) => thrown);
  expect(error.message).toMatch(/MessageRetentionPeriod.*setQueueAttributes/);
  expect(explain(error)).toMatch(
    /MessageRetentionPeriod.* `trunkline apply` with a queues file\.$/,
  );
});

it('names the size limit in the library when a message is too large', async () => {
  await expect(trunkline.sendMessage({ queueName, messageBody: large })).rejects.toThrow(
    'TRUNKLINE_MESSAGE_SIZE_LIMIT_BYTES',
  );
});
