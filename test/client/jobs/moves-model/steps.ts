import * as fc from 'fast-check';
import { expect } from 'vitest';
import { runTasks } from '../../../support/move-tasks.ts';
import { deadLetterQueues, type Erasure, type Name, names, type World } from './world.ts';

/** Every step gets all the choices, and uses those that it needs. */
export interface Choices {
  name: Name;
  customer: string;
  outcome: 'succeed' | 'retry' | 'back off' | 'give up' | 'keep running';
  route: [from: string, to: string | undefined];
  deadLetterQueue: string;
  isRare: boolean;
}

type Player = (world: World, choices: Choices) => Promise<void>;

/** Returns undefined if the call refuses with one of these codes, as the manual allows beside other calls. */
async function unless<Result>(codes: string[], call: Promise<Result>): Promise<Result | undefined> {
  return await call.catch((error: { code?: string }) => {
    if (!codes.includes(String(error.code))) {
      throw error;
    }
    return undefined;
  });
}

const unlessLocked = <Result>(call: Promise<Result>) => unless(['ServiceUnavailable'], call);

async function send(world: World, { name, customer, isRare }: Choices): Promise<void> {
  await world.inTurn(customer, async () => {
    const number = world.tick();
    const value = { customer, number, marker: `marker-${customer}-${number}` };
    const options = { key: customer, messageGroupId: customer, delaySeconds: isRare ? 3_600 : 0 };
    const messageId = await world.jobs[name].send(value, options);
    world.sent.push({ number, customer, messageId, began: number, ended: world.tick() });
  });
}

async function work(world: World, choices: Choices): Promise<void> {
  const queueName = choices.name;
  const began = world.tick();
  const received = await world.trunkline.receiveMessages({ queueName, visibilityTimeout: 3_600 });
  for (const { messageId, receiptHandle, body } of received) {
    const { number } = JSON.parse(body);
    const job = { number, body, queueName, messageId, receiptHandle };
    const started = { ...job, began, ended: world.tick() };
    world.started.push(started);
    world.running.push(started);
  }
  await finish(world, choices);
}

async function finish({ running, trunkline }: World, { outcome }: Choices): Promise<void> {
  const job = outcome === 'keep running' ? undefined : running.pop();
  if (job) {
    const request = { queueName: job.queueName, receiptHandle: job.receiptHandle };
    const error = `The service has refused ${job.body}.`;
    const retryInSeconds = outcome === 'retry' ? 0 : 3_600;
    const call: Promise<unknown> =
      outcome === 'succeed'
        ? trunkline.deleteMessage(request)
        : outcome === 'give up'
          ? trunkline.deadLetterMessage({ ...request, reason: error })
          : trunkline.failMessage({ ...request, error, retryInSeconds });
    await unless(['ReceiptHandleExpired'], call);
  }
}

async function runHook({ trunkline }: World, { name }: Choices): Promise<void> {
  const queueName = `${name}-on-failed`;
  for (const { receiptHandle } of await trunkline.receiveMessages({ queueName })) {
    await trunkline.deleteMessageOrIgnore({ queueName, receiptHandle });
  }
}

/** Cancels as the recipe for renaming a job says: under the old name first. */
async function cancel(world: World, { customer }: Choices): Promise<void> {
  const began = world.tick();
  for (const name of names) {
    if ((await unlessLocked(world.jobs[name].cancel({ key: customer }))) === undefined) {
      return;
    }
  }
  world.cancels.push({ customer, began, ended: world.tick() });
}

async function changeDeadLetterQueue(world: World, { name, deadLetterQueue }: Choices) {
  const RedrivePolicy = { deadLetterTargetArn: deadLetterQueue, maxReceiveCount: 2 };
  await world.trunkline.setQueueAttributes({ queueName: name, attributes: { RedrivePolicy } });
}

interface Counts {
  done: number;
}

const moving =
  (move: (world: World, choices: Choices) => Promise<Counts>): Player =>
  async (world, choices) => {
    const { done } = await move(world, choices);
    world.reported.moved += done;
    await world.noteMoves();
  };

const moves = {
  redriveMessages: moving(async (world, { route: [queueName, destinationQueueName] }) => {
    const messageIds = (await world.stored(queueName)).map(({ messageId }) => messageId);
    const request = { queueName, messageIds, destinationQueueName };
    const results = await world.trunkline.redriveMessages(request);
    return { done: results.filter(({ outcome }) => outcome === 'redriven').length };
  }),
  retry: moving(async (world, { name, deadLetterQueue, isRare }) => {
    const failed = (await world.stored(deadLetterQueue)).at(isRare ? 0 : -1);
    if (failed && (await unlessLocked(world.jobs[name].retry(failed.messageId)))) {
      world.reported.retried += 1;
    }
    return { done: 0 };
  }),
  moveTask: moving(async ({ pool }, { route: [from, to], isRare }) => {
    // The queue may have a task already, or be no dead-letter queue.
    await unless(
      ['TQ012'],
      pool.query('select trunkline.start_message_move_task($1, $2)', [from, to]),
    );
    await runTasks(pool, { limit: isRare ? 1 : 500 });
    return { done: 0 };
  }),
  command: moving(({ commands }, { route: [from, to], isRare }) =>
    commands.runJson([
      ...['redrive', from, '--search=marker', '--yes', `--keep-ids=${!isRare}`],
      ...(to ? ['--to', to] : []),
    ]),
  ),
  consoleMove: moving(async (world, { route: [from, to = 'new'], isRare }) => {
    const ids = (await world.stored(from)).map(({ id }) => id);
    const body = { ids, to, takesInFlight: isRare };
    const answer =
      ids.length > 0 && (await world.console(`queues/${from}/messages/move`, { body }));
    return answer ? answer.body : { done: 0 };
  }),
};

/** `erase` returns undefined if it could not finish, and otherwise which of the customer's earlier jobs it has reached. */
const erasing =
  (erase: (world: World, choices: Choices) => Promise<Erasure['reaches'] | undefined>): Player =>
  async (world, choices) => {
    const began = world.tick();
    const reaches = (await erase(world, choices)) ?? (() => false);
    const { customer } = choices;
    world.erasures.push({ customer, began, ended: world.tick(), reaches });
  };

/** These erasures cover a job with its dead letters, but no unrelated queue. */
const underBothNames = (erase: (world: World, name: Name, customer: string) => Promise<unknown>) =>
  erasing(async (world, { customer }) => {
    for (const name of names) {
      if ((await erase(world, name, customer)) === undefined) {
        return undefined;
      }
    }
    return (_, moves) => !moves.some(({ queueNames }) => queueNames.includes('parked'));
  });

const erasures = {
  eraseMatching: erasing(async ({ trunkline }, { customer }) => {
    const call = trunkline.eraseMatching({ filter: { json: { customer } } });
    return (await unless(['55P03', 'ServiceUnavailable'], call)) && (() => true);
  }),
  eraseKey: underBothNames(({ jobs }, name, key) => unlessLocked(jobs[name].erase({ key }))),
  eraseGroup: underBothNames(({ jobs }, name, group) => unlessLocked(jobs[name].erase({ group }))),
  eraseCommand: underBothNames(async ({ commands }, name, customer) => {
    const { exitCode, errors } = await commands.run(['erase', name, '--group', customer, '--yes']);
    expect(exitCode === 0 || /locked/.test(errors), errors).toBe(true);
    return exitCode === 0 || undefined;
  }),
  eraseId: erasing(async ({ jobs, sent }, { name, customer }) => {
    const target = sent.findLast((job) => job.customer === customer);
    const count = target && (await unlessLocked(jobs[name].erase({ id: target.messageId })));
    return (job, moves) => Boolean(count) && job === target && moves.length === 0;
  }),
};

export const players = {
  ...{ send, work, finish, runHook, cancel, changeDeadLetterQueue },
  ...moves,
  ...erasures,
} satisfies Record<string, Player>;

type Action = keyof typeof players;
const weights: Partial<Record<Action, number>> = { send: 30, work: 40, finish: 4, cancel: 4 };

const choices = fc.record<Choices>({
  name: fc.constantFrom(...names),
  customer: fc.constantFrom('ada', 'bob', 'eve'),
  outcome: fc.constantFrom(
    'succeed',
    'retry',
    'back off',
    'give up',
    'give up',
    'give up',
    'keep running',
  ),
  route: fc.constantFrom<Choices['route']>(
    ...deadLetterQueues.flatMap((from): Choices['route'][] =>
      [undefined, undefined, 'new', 'parked'].map((to) => [from, to]),
    ),
    ['old', 'new'],
    ['old', 'new'],
    ['parked', 'new'],
  ),
  deadLetterQueue: fc.constantFrom(...deadLetterQueues),
  isRare: fc.constantFrom(false, false, false, false, true),
});

export const step = fc.tuple(
  fc.oneof(
    ...(Object.keys(players) as Action[]).map((action) => ({
      weight: weights[action] ?? (action in erasures ? 1 : 3),
      arbitrary: fc.constant(action),
    })),
  ),
  choices,
);
