import { setTimeout as sleep } from 'node:timers/promises';
import { SQS } from '@aws-sdk/client-sqs';

const sqs = new SQS({
  endpoint: `http://127.0.0.1:${process.env.PORT || 3000}/sqs`,
  region: 'us-east-1',
  // The SDK requires credentials, but the plugin does not check them.
  credentials: { accessKeyId: 'any', secretAccessKey: 'any' },
  requestHandler: { requestTimeout: 30_000, throwOnRequestTimeout: true },
});

const { QueueUrl } = await sqs.getQueueUrl({ QueueName: 'orders' });

while (true) {
  try {
    const { Messages = [] } = await sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 20 });
    for (const { Body = '', ReceiptHandle } of Messages) {
      console.log(`Shipping order ${JSON.parse(Body).order}`);
      // A message that is not deleted is delivered again after its visibility timeout.
      await sqs.deleteMessage({ QueueUrl, ReceiptHandle });
    }
  } catch (error) {
    console.error(String(error));
    await sleep(1_000);
  }
}
