import { randomUUID } from 'node:crypto';
import { SNS, type SNSServiceException } from '@aws-sdk/client-sns';
import { onTestFinished } from 'vitest';
import { type Credentials, jsonClient, testKey } from '../../support/clients.ts';
import { requireDefined } from '../../support/values.ts';

type Strings = Record<string, string>;

/** Opens SNS and SQS clients until the end of the test, with shortcuts for setting up topics. */
export function openClients(
  endpoint: string,
  credentials: Credentials = testKey,
  region = 'us-east-1',
) {
  const sns = new SNS({ endpoint, region, credentials, maxAttempts: 1 });
  const sqs = jsonClient(endpoint, credentials);
  onTestFinished(() => {
    sns.destroy();
    sqs.destroy();
  });

  async function createTopic(Name: string = randomUUID()): Promise<string> {
    const Attributes = Name.endsWith('.fifo') ? { FifoTopic: 'true' } : {};
    return requireDefined((await sns.createTopic({ Name, Attributes })).TopicArn);
  }

  async function createQueue(name: string = randomUUID(), tags: Strings = {}) {
    const Attributes = name.endsWith('.fifo') ? { FifoQueue: 'true' } : {};
    const { QueueUrl = '' } = await sqs.createQueue({ QueueName: name, Attributes, tags });
    async function receive(WaitTimeSeconds = 20) {
      const { Messages = [] } = await sqs.receiveMessage({
        QueueUrl,
        WaitTimeSeconds,
        MaxNumberOfMessages: 10,
        VisibilityTimeout: 600,
        MessageAttributeNames: ['All'],
        MessageSystemAttributeNames: ['All'],
      });
      return Messages;
    }
    return {
      name,
      arn: `arn:aws:sqs:us-east-1:${QueueUrl.split('/').at(-2)}:${name}`,
      receive,
      bodies: async (waitSeconds?: number) => (await receive(waitSeconds)).map(({ Body }) => Body),
      setPolicy: (Policy: string) => sqs.setQueueAttributes({ QueueUrl, Attributes: { Policy } }),
    };
  }

  async function subscribe(
    TopicArn: string,
    Endpoint: string,
    attributes: Strings = {},
  ): Promise<string> {
    const Attributes = { RawMessageDelivery: 'true', ...attributes };
    return requireDefined(
      (await sns.subscribe({ TopicArn, Protocol: 'sqs', Endpoint, Attributes })).SubscriptionArn,
    );
  }

  return { sns, createTopic, createQueue, subscribe };
}

/** Returns `OK`, or the status and the name that the SDK gives the error. */
export function outcomeOf(request: Promise<unknown>): Promise<string> {
  return request.then(
    () => 'OK',
    (error: SNSServiceException) =>
      `${error.$metadata?.httpStatusCode} ${error.name.replace(/Exception$/, '')}`,
  );
}
