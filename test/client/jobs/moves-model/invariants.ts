import { must } from '../model/modeled-job.ts';
import { dumpMarkers } from './ledger.ts';
import { deadLetterQueues, names, queueNames, type World } from './world.ts';

const show = (value: unknown): string => JSON.stringify(value);

/** These hold for any interleaving of the calls so far. None may be under way. */
export async function checkInvariants(world: World): Promise<void> {
  await world.noteMoves();
  checkStarts(world);
  checkMoves(world);
  await checkCounts(world);
  await checkDump(world);
}

const movesOf = ({ moves }: World, number: number) =>
  [...moves.values()].filter((move) => move.number === number);

function checkStarts(world: World): void {
  for (const start of world.started) {
    const job = world.sent.find(({ number }) => number === start.number);
    must('Only a job that was sent starts', job !== undefined, show(start));
    const revivals = movesOf(world, job.number).filter(({ isRevival }) => isRevival);
    const cancel = world.cancels.find(
      ({ customer, began, ended }) =>
        customer === job.customer &&
        job.ended < began &&
        ended < start.began &&
        revivals.every(({ seen }) => seen < began),
    );
    must('No job starts that was canceled before its receive', !cancel, show({ start, cancel }));
  }
}

function checkMoves({ moves, tasks, reported }: World): void {
  for (const move of moves.values()) {
    must('A move never deletes a job', !move.isLost, show(move));
    must('No move puts a job behind a newer unfinished one', !move.isBehindNewer, show(move));
  }
  const byTasks = tasks.values().reduce((sum, moved) => sum + moved, 0);
  const retried = [...moves.values()].filter(({ isRetry }) => isRetry).length;
  must(
    'Moves report how many jobs they have moved',
    reported.moved + byTasks === moves.size - retried && retried <= reported.retried,
    show({ reported, byTasks, moves: moves.size, retried }),
  );
}

async function checkCounts(world: World): Promise<void> {
  const { jobs, pool, trunkline } = world;
  for (const queueName of queueNames) {
    const attributes = await trunkline.getQueueAttributes({ queueName });
    const counted =
      Number(attributes.ApproximateNumberOfMessages) +
      Number(attributes.ApproximateNumberOfMessagesNotVisible) +
      Number(attributes.ApproximateNumberOfMessagesDelayed);
    const { length } = await world.stored(queueName);
    must('A queue counts its messages', counted === length, show({ queueName, counted, length }));
  }
  for (const name of names) {
    const { rowCount } = await pool.query(
      `select from trunkline.messages where split_part(dead_letter_source_arn, ':', 6) = $1`,
      [name],
    );
    const { dead_lettered: counted } = await jobs[name].counts();
    must(
      `A job counts its failures in ${deadLetterQueues.join(' and ')}`,
      counted === rowCount,
      show({ name, counted, rowCount }),
    );
  }
  const { rows } = await pool.query(
    `select body from trunkline.messages
    where body::jsonb ? 'number' and message_key is distinct from body::json ->> 'customer'`,
  );
  must('A job keeps its key', rows.length === 0, show(rows));
}

async function checkDump(world: World): Promise<void> {
  const markers = await dumpMarkers(world.pool);
  for (const job of world.sent) {
    const erasures = world.erasures.filter(({ customer }) => customer === job.customer);
    if (markers.has(job.number)) {
      const moves = movesOf(world, job.number);
      const erasure = erasures.find(
        ({ began, reaches }) => job.ended < began && reaches(job, moves),
      );
      must(
        'A dump has no marker after an erasure',
        !erasure,
        show({ job, erasure, moves, row: markers.get(job.number) }),
      );
    } else {
      // The archive has every job that has ended.
      const isReplaced = world.sent.findLast(({ customer }) => customer === job.customer) !== job;
      const isErased = erasures.some(({ ended }) => job.began < ended);
      must('Only a send or an erasure removes a value', isReplaced || isErased, show(job));
    }
  }
}

/** Redrives a queue while nothing else runs, after a dry run. */
export async function checkDryRun(world: World, queueName: string): Promise<void> {
  const redrive = ['redrive', queueName, '--search=marker', '--to=new'];
  const planned = await world.commands.runJson([...redrive, '--dry-run']);
  const result = await world.commands.runJson([...redrive, '--yes']);
  world.reported.moved += result.done;
  must(
    'A dry run counts the superseded jobs',
    planned.superseded === result.superseded && result.locked === 0,
    show({ planned, result }),
  );
  await checkInvariants(world);
}
