import { setTimeout as sleep } from 'node:timers/promises';
import { type SQS, SQSServiceException } from '@aws-sdk/client-sqs';

/** An SQS client that sends to its own queue and consumes it, through whichever server is current. */
export class Warehouse {
  readonly acknowledged = new Set<string>();
  readonly received = new Set<string>();
  /** The HTTP status of each failed request, or its error if there was no response. */
  readonly failures: unknown[] = [];
  sqs: SQS;
  isSending = true;
  #isStopped = false;
  readonly #loops: Promise<void>[];

  constructor(sqs: SQS, QueueUrl: string) {
    this.sqs = sqs;
    let count = 0;
    const send = async (): Promise<void> => {
      await sleep(50);
      if (this.isSending) {
        count += 1;
        await this.sqs.sendMessage({ QueueUrl, MessageBody: `parcel ${count}` });
        this.acknowledged.add(`parcel ${count}`);
      }
    };
    const consume = async (): Promise<void> => {
      const request = { QueueUrl, MaxNumberOfMessages: 10, WaitTimeSeconds: 1 };
      const { Messages = [] } = await this.sqs.receiveMessage(request);
      for (const { Body = '', ReceiptHandle } of Messages) {
        this.received.add(Body);
        await this.sqs.deleteMessage({ QueueUrl, ReceiptHandle });
      }
    };
    this.#loops = [this.#repeat(send), this.#repeat(consume)];
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }

  async #repeat(step: () => Promise<void>): Promise<void> {
    while (!this.#isStopped) {
      await step().catch(async (error: unknown) => {
        this.failures.push(
          error instanceof SQSServiceException ? error.$metadata.httpStatusCode : error,
        );
        await sleep(100);
      });
    }
  }
}
