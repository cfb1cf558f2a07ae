import type { ListMessageMoveTasksResultEntry } from '@aws-sdk/client-sqs';
import { expect, it, vi } from 'vitest';
import { describeOverBothProtocols, refusal } from '../../support/both-protocols.ts';
import { inMainDatabase } from '../../support/other-databases.ts';
import { useWaitingPolls } from '../../support/server-events.ts';
import { fillForSlowTask } from '../../support/slow-move-task.ts';
import { call } from '../../support/sql-api-calls.ts';
import { onlyItem, requireDefined } from '../../support/values.ts';

const { untilWaiting } = useWaitingPolls();

describeOverBothProtocols('Message move tasks', (sqs) => {
  async function createQueues(attributes: Record<string, string> = {}, suffix = '', tags = {}) {
    const name = `${sqs.protocol}-${crypto.randomUUID()}`;
    const arnOf = async (url: string) => requireDefined((await sqs.attributes(url))['QueueArn']);
    const dead = await sqs.createQueue(attributes, `${name}-dead${suffix}`, tags);
    const deadArn = await arnOf(dead);
    const origin = await sqs.createQueue(
      {
        ...attributes,
        VisibilityTimeout: '0',
        RedrivePolicy: JSON.stringify({ deadLetterTargetArn: deadArn, maxReceiveCount: 1 }),
      },
      `${name}${suffix}`,
    );
    const destination = await sqs.createQueue(attributes, `${name}-destination${suffix}`, tags);
    return {
      origin,
      dead,
      deadArn,
      deadName: `${name}-dead${suffix}`,
      destination,
      destinationArn: await arnOf(destination),
    };
  }

  async function exhaust(origin: string, bodies: readonly string[]): Promise<void> {
    for (const body of bodies) {
      await sqs.send(origin, body);
    }
    await sqs.receive(origin, { MaxNumberOfMessages: 10 });
    expect(await sqs.receive(origin, { MaxNumberOfMessages: 10 })).toEqual([]);
  }

  async function untilEnded(SourceArn: string): Promise<ListMessageMoveTasksResultEntry> {
    return await vi.waitFor(
      async () => {
        const { Results } = await sqs.client.listMessageMoveTasks({ SourceArn });
        const task = requireDefined(Results?.[0]);
        expect(task.Status).not.toBe('RUNNING');
        return task;
      },
      { timeout: 60_000, interval: 50 },
    );
  }

  it('move dead letters to the destination, as new messages', async () => {
    const { origin, dead, deadArn, destination, destinationArn } = await createQueues();
    await exhaust(origin, ['1', '2']);
    const startedMs = Date.now();
    const { TaskHandle } = await sqs.client.startMessageMoveTask({
      SourceArn: deadArn,
      DestinationArn: destinationArn,
    });
    expect(JSON.parse(Buffer.from(requireDefined(TaskHandle), 'base64').toString())).toEqual({
      taskId: expect.stringMatching(/^[0-9a-f-]{36}$/),
      sourceArn: deadArn,
    });
    const task = await untilEnded(deadArn);
    expect(task).toEqual({
      Status: 'COMPLETED',
      SourceArn: deadArn,
      DestinationArn: destinationArn,
      ApproximateNumberOfMessagesMoved: 2,
      ApproximateNumberOfMessagesToMove: 2,
      StartedTimestamp: expect.any(Number),
    });
    expect(task.StartedTimestamp).toBeGreaterThanOrEqual(startedMs - 1_000);
    expect(task.StartedTimestamp).toBeLessThanOrEqual(Date.now() + 1_000);
    const moved = await sqs.receive(destination, {
      MaxNumberOfMessages: 10,
      // They may be on their way to another database.
      WaitTimeSeconds: 20,
      MessageSystemAttributeNames: ['All'],
      AttributeNames: ['All'],
    });
    expect(moved.map(({ Body }) => Body).toSorted()).toEqual(['1', '2']);
    expect(moved[0]?.Attributes).toMatchObject({ ApproximateReceiveCount: '1' });
    expect(moved[0]?.Attributes).not.toHaveProperty('DeadLetterQueueSourceArn');
    expect(await sqs.counts(dead)).toEqual({ visible: 0, inFlight: 0, delayed: 0 });
  });

  it('move dead letters back to where they came from, and list the newest task first', async () => {
    const { origin, deadArn } = await createQueues();
    await exhaust(origin, ['back']);
    for (const MaxNumberOfMessagesPerSecond of [7, 500]) {
      await sqs.client.startMessageMoveTask({ SourceArn: deadArn, MaxNumberOfMessagesPerSecond });
      await untilEnded(deadArn);
    }
    const list = async (MaxResults?: number) =>
      (await sqs.client.listMessageMoveTasks({ SourceArn: deadArn, MaxResults })).Results?.map(
        (task) => [task.MaxNumberOfMessagesPerSecond, task.ApproximateNumberOfMessagesMoved],
      );
    expect(await list()).toEqual([[500, 0]]);
    expect(await list(10)).toEqual([
      [500, 0],
      [7, 1],
    ]);
    expect(onlyItem(await sqs.receive(origin)).Body).toBe('back');
  });

  it('move the messages of a FIFO queue in order', async () => {
    const fifo = { FifoQueue: 'true', ContentBasedDeduplication: 'true' };
    const { dead, deadArn, destination, destinationArn } = await createQueues(fifo, '.fifo');
    for (const body of ['1', '2', '3']) {
      await sqs.send(dead, body, { MessageGroupId: 'group' });
    }
    await sqs.client.startMessageMoveTask({ SourceArn: deadArn, DestinationArn: destinationArn });
    expect(await untilEnded(deadArn)).toMatchObject({ Status: 'COMPLETED' });
    const moved = await sqs.receive(destination, {
      MaxNumberOfMessages: 10,
      // They may be on their way to another database.
      WaitTimeSeconds: 20,
      MessageSystemAttributeNames: ['All'],
      AttributeNames: ['All'],
    });
    expect(moved.map(({ Body }) => Body)).toEqual(['1', '2', '3']);
    expect(moved[0]?.Attributes?.['MessageDeduplicationId']).toBe(moved[0]?.MessageId);
  });

  it('wake a poll that waits at the destination', async () => {
    const { origin, deadArn, destination, destinationArn } = await createQueues();
    await exhaust(origin, ['woken']);
    const poll = sqs.receive(destination, { WaitTimeSeconds: 15 });
    await untilWaiting(destination);
    await sqs.client.startMessageMoveTask({ SourceArn: deadArn, DestinationArn: destinationArn });
    expect(onlyItem(await poll).Body).toBe('woken');
  });

  it('are cancelled, and say how many messages have moved', async () => {
    const { dead, deadArn, destination, destinationArn } = await createQueues();
    await fillForSlowTask(sqs.client, dead);
    const { TaskHandle } = await sqs.client.startMessageMoveTask({
      SourceArn: deadArn,
      DestinationArn: destinationArn,
      MaxNumberOfMessagesPerSecond: 1,
    });
    await sqs.receive(destination, { WaitTimeSeconds: 10 });
    const { Results: running } = await sqs.client.listMessageMoveTasks({ SourceArn: deadArn });
    expect(running).toMatchObject([{ TaskHandle, Status: 'RUNNING' }]);
    expect(
      await refusal(
        sqs.client.startMessageMoveTask({ SourceArn: deadArn, DestinationArn: destinationArn }),
      ),
    ).toEqual({
      code: 'InvalidParameterValue',
      status: 400,
      message:
        'There is already a task running. Only one active task is allowed for a source queue arn at a given time.',
    });
    const { ApproximateNumberOfMessagesMoved } = await sqs.client.cancelMessageMoveTask({
      TaskHandle,
    });
    const task = await untilEnded(deadArn);
    expect(task).toMatchObject({ Status: 'CANCELLED', ApproximateNumberOfMessagesMoved });
    expect(task).not.toHaveProperty('TaskHandle');
    expect((await sqs.counts(dead)).visible).toBe(100 - Number(ApproximateNumberOfMessagesMoved));
    expect(await refusal(sqs.client.cancelMessageMoveTask({ TaskHandle }))).toEqual({
      code: 'ResourceNotFoundException',
      status: 404,
      message: 'Task does not exist.',
    });
  });

  it('fail when the destination is deleted', async () => {
    const { dead, deadArn, destination, destinationArn } = await createQueues();
    await fillForSlowTask(sqs.client, dead);
    await sqs.client.startMessageMoveTask({
      SourceArn: deadArn,
      DestinationArn: destinationArn,
      MaxNumberOfMessagesPerSecond: 1,
    });
    await sqs.client.deleteQueue({ QueueUrl: destination });
    expect(await untilEnded(deadArn)).toMatchObject({
      Status: 'FAILED',
      FailureReason: 'AWS.SimpleQueueService.NonExistentQueue',
    });
  });

  it('are the same in SQL', async () => {
    const { dead, deadArn, deadName, destination, destinationArn } = await createQueues(
      {},
      '',
      inMainDatabase,
    );
    const { pool } = sqs.database;
    await fillForSlowTask(sqs.client, dead);
    const source = { source_queue_name: deadName };
    const [started] = await call<{ start_message_move_task: string }>(
      pool,
      'start_message_move_task',
      {
        ...source,
        destination_queue_name: requireDefined(destinationArn.split(':').at(-1)),
        max_number_of_messages_per_second: 1,
      },
    );
    const task_handle = requireDefined(started).start_message_move_task;
    await sqs.receive(destination, { WaitTimeSeconds: 10 });
    expect((await sqs.client.listMessageMoveTasks({ SourceArn: deadArn })).Results).toMatchObject([
      { TaskHandle: task_handle, DestinationArn: destinationArn, MaxNumberOfMessagesPerSecond: 1 },
    ]);
    const [cancelled] = await call<{ cancel_message_move_task: string }>(
      pool,
      'cancel_message_move_task',
      { task_handle },
    );
    expect(await call(pool, 'list_message_move_tasks', source)).toEqual([
      {
        task_handle: null,
        status: 'CANCELLED',
        destination_queue_name: destinationArn.split(':').at(-1),
        max_number_of_messages_per_second: 1,
        approximate_number_of_messages_moved: requireDefined(cancelled).cancel_message_move_task,
        approximate_number_of_messages_to_move: '100',
        failure_reason: null,
        started_at: expect.any(Date),
      },
    ]);
    const { visible } = await sqs.counts(dead);
    expect(visible + Number(cancelled?.cancel_message_move_task)).toBe(100);
  });

  it('are refused for what is missing, unknown or not possible', async () => {
    const { origin, deadArn, destinationArn } = await createQueues();
    const originArn = requireDefined((await sqs.attributes(origin))['QueueArn']);
    const { startMessageMoveTask, listMessageMoveTasks, cancelMessageMoveTask } = {
      startMessageMoveTask: (input: object) => sqs.client.startMessageMoveTask(input as never),
      listMessageMoveTasks: (input: object) => sqs.client.listMessageMoveTasks(input as never),
      cancelMessageMoveTask: (input: object) => sqs.client.cancelMessageMoveTask(input as never),
    };
    const notFound = (name: string) => ({
      code: 'ResourceNotFoundException',
      status: 404,
      message: `The resource that you specified for the ${name} parameter doesn't exist.`,
    });
    const missing = (name: string) => ({
      code: 'MissingParameter',
      status: 400,
      message: `The request must contain the parameter ${name}.`,
    });
    const invalid = (message: string) => ({ code: 'InvalidParameterValue', status: 400, message });
    const start = (input: object) => refusal(startMessageMoveTask(input));

    expect(await start({})).toEqual(missing('SourceArn'));
    for (const SourceArn of [`${deadArn}x`, deadArn.replace('arn:aws', 'arn:other')]) {
      expect(await start({ SourceArn })).toEqual(notFound('SourceArn'));
      expect(await refusal(listMessageMoveTasks({ SourceArn }))).toEqual(notFound('SourceArn'));
    }
    expect(await start({ SourceArn: deadArn, DestinationArn: `${destinationArn}x` })).toEqual(
      notFound('DestinationArn'),
    );
    expect(await start({ SourceArn: originArn })).toEqual(
      invalid('Source queue must be configured as a Dead Letter Queue.'),
    );
    expect(await start({ SourceArn: deadArn, MaxNumberOfMessagesPerSecond: 501 })).toEqual(
      invalid(
        'Value 501 for parameter MaxNumberOfMessagesPerSecond is invalid. Reason: MaxNumberOfMessagesPerSecond must be an integer between 1 and 500.',
      ),
    );
    expect(await refusal(listMessageMoveTasks({}))).toEqual(missing('SourceArn'));
    for (const MaxResults of [0, 11]) {
      expect(await refusal(listMessageMoveTasks({ SourceArn: deadArn, MaxResults }))).toEqual(
        invalid(
          `Value ${MaxResults} for parameter MaxResults is invalid. Reason: MaxResults must be an integer between 1 and 10.`,
        ),
      );
    }
    expect(await listMessageMoveTasks({ SourceArn: deadArn })).not.toHaveProperty('Results');
    expect(await refusal(cancelMessageMoveTask({}))).toEqual(missing('TaskHandle'));
    expect(await refusal(cancelMessageMoveTask({ TaskHandle: 'foobared' }))).toEqual(
      invalid('Value for parameter TaskHandle is invalid.'),
    );
  });
});
