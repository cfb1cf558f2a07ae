import { contention } from '../../postgres/contention/contention.ts';
import { retryWhileBusy } from '../../postgres/contention/retries.ts';
import type { StatementRunner } from '../../postgres/statements/statement.ts';
import type { Queue } from '../../postgres/stores/queue-store.ts';
import type { MessageToSend } from '../../sqs/message-input.ts';
import type { ChangeOutcome, DeleteOutcome } from './message-statements.ts';

/** A queue that may be moving between databases. With a single database, it has neither finder. */
export interface MovableQueue<Place> extends Queue {
  /** Finds the place from which the queue is moving to its home. Undefined: it is not moving. */
  findOldPlace: (() => Promise<Place | undefined>) | undefined;
  /** Finds the same place, also after the move. */
  findPreviousHome?: (() => Promise<Place | undefined>) | undefined;
}

/**
 * Retries the invalid receipt handles at the queue's old place, if it has one. Messages that were received there are
 * still there, and their handles are valid nowhere else.
 */
export async function retryAtOldPlace<Place, Item, Outcome extends DeleteOutcome | ChangeOutcome>(
  queue: MovableQueue<Place>,
  items: readonly Item[],
  outcomes: Outcome[],
  use: (place: Place, items: readonly Item[]) => Promise<Outcome[]>,
): Promise<(Outcome | 'stale')[]> {
  // After the move, the old place is only asked to tell an expired handle from an invalid one.
  const oldPlace = await (queue.findOldPlace?.() ??
    queue.findPreviousHome?.().catch(() => undefined));
  if (oldPlace === undefined) {
    return outcomes;
  }
  const invalid = items.filter((_, index) => outcomes[index] === 'invalid');
  // After its timeout a message leaves the old place, and comes again. Its consumer must not take it for deleted.
  const there = (await use(oldPlace, invalid)).map((outcome) =>
    queue.isFifo && outcome === 'missing' ? 'stale' : outcome,
  );
  return outcomes.map((outcome) => (outcome === 'invalid' ? there.shift() : undefined) ?? outcome);
}

/** A FIFO queue that is moving gets its messages through the old place while their order depends on that. */
export async function findPlaceToSend<Place extends MovableQueue<Place>>(
  statements: StatementRunner,
  queue: Place,
  messages: readonly MessageToSend[],
): Promise<Place> {
  const oldPlace = await queue.findOldPlace?.();
  await waitForDetour(statements, queue, messages);
  return oldPlace ?? queue;
}

/**
 * Waits for what is on the detour of a queue now, in the groups of messages to send, so that these do not come before
 * it.
 *
 * @throws {SqsError} ServiceUnavailable when it stays there, as for a group that is locked
 */
export async function waitForDetour(
  statements: StatementRunner,
  queue: Queue,
  messages: readonly MessageToSend[],
): Promise<void> {
  const groupIds = messages.map(({ groupId }) => groupId);
  let lastId: string | null = null;
  const [outcome] = await retryWhileBusy([groupIds], {
    lock: contention.messageGroup,
    async run() {
      const [row] = await statements.run<{ id: string | null }>(
        'select trunkline._last_on_detour($1, $2, $3) as id',
        [queue.id, groupIds, lastId],
      );
      const id = row?.id ?? null;
      lastId ??= id;
      return [id === null ? 'passed' : 'busy'];
    },
    busy: 'busy',
  });
  if (outcome === 'busy') {
    throw contention.messageGroup.error();
  }
}
