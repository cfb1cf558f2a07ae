import { expect } from 'vitest';
import { sqlStateOf } from '../../../../src/core/errors/database-error.ts';
import { type Episode, hasShortTimeout, type Setup } from './histories.ts';
import type { Job } from './job.ts';
import type { ModeledQueue } from './modeled-queue.ts';

type Invariants = Record<string, (job: Job, index: number) => boolean>;

/** Checks what an episode has left, once its queue is empty and its consumer has stopped. */
export async function expectInvariants(
  queue: ModeledQueue,
  jobs: Job[],
  { kind }: Setup,
  episode: Episode,
): Promise<void> {
  const traces = await queue.traces(jobs);
  const isTransactional = kind.startsWith('transactional');
  const isDead = (job: Job): boolean => !job.isCanceled && job.action === 'dead-letter';
  const isDone = (job: Job): boolean => !job.isCanceled && !isDead(job);
  // A batch that has read its signal is called again after a cancel, even if it has resolved.
  const mayRepeat = isTransactional || (kind === 'batchHandler' && episode.heedsSignal);
  // If the response to a commit is lost, a part of the batch may be called again, and is then rolled back.
  const handledAt = ({ name, successes, metOutage }: Job): number =>
    successes.findLast(
      ({ call }) => !(isTransactional && metOutage) || call === traces.get(name)?.committedCall,
    )?.at ?? Number.NaN;

  const always: Invariants = {
    'no message is lost': (job) => !isDone(job) || job.successes.length > 0,
    'effects commit once, or never after a cancel': (job) =>
      traces.get(job.name)?.effects === Number(isTransactional && isDone(job)),
    'only a refused message is dead-lettered': (job) =>
      traces.get(job.name)?.deadLetters === Number(isDead(job)),
  };
  const whileNoTimeoutEnds: Invariants = {
    'a handler that has succeeded is not called again': (job) =>
      mayRepeat || job.successes.length <= 1,
    'a FIFO group is handled in order': (job, index) =>
      !isDone(job) ||
      jobs
        .slice(0, index)
        .every(
          (each) => each.lock !== job.lock || !isDone(each) || handledAt(each) < handledAt(job),
        ),
    // An outage ends a handler's transaction, which is a failure.
    'a message fails only with an error of its handler': (job) =>
      (isTransactional && job.metOutage) || job.failures.every((error) => job.thrown.has(error)),
    'only a failure or a lost receive uses an attempt': (job) =>
      job.attempts <= 1 + job.failures.length + job.lostReceives,
    'no handler is the victim of a deadlock': (job) =>
      [...job.thrown].every((error) => sqlStateOf(error) !== '40P01'),
    // The consumer cannot know whether a statement has committed if its response is lost.
    'the events report the outcome once': (job) =>
      job.metOutage ||
      (job.count('deleted') === Number(isDone(job)) &&
        job.count('deadLettered') === Number(isDead(job))),
    'only a canceled message is stale': (job) =>
      job.metOutage || job.isCanceled || job.count('stale') === 0,
  };
  const invariants = { ...always, ...(!hasShortTimeout(episode) && whileNoTimeoutEnds) };
  const violations = Object.entries(invariants).flatMap(([invariant, holds]) =>
    jobs
      .filter((job, index) => !holds(job, index))
      .map((job) => `${invariant}: ${job}; ${job.failures.join('; ')}`),
  );
  expect(violations).toEqual([]);
}
