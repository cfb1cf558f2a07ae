import * as fc from 'fast-check';
import { afterAll, beforeAll, inject, it, vi } from 'vitest';
import { startTestDatabase, type TestDatabase } from '../../../src/testing/index.ts';
import { runLength } from '../../support/run-length.ts';
import { Application } from './model/application.ts';
import { attempts } from './model/attempts.ts';
import { changes } from './model/changes.ts';
import { type History, histories, type Step, type Steps, stories } from './model/histories.ts';
import { checkInvariants } from './model/invariants.ts';
import { Model, type Players } from './model/model.ts';
import { schedules } from './model/schedules.ts';
import { sends } from './model/sends.ts';

/**
 * An application sends, cancels, schedules and redeploys one job, while its workers fail and crash. The model sees only
 * what a user can, and a failure names the sentence of the manual that no longer holds.
 */

const players: Players<keyof Steps> = { ...sends, ...attempts, ...changes, ...schedules };
let database: TestDatabase;

// Shortening a failure plays many more histories.
vi.setConfig({ testTimeout: 900_000 });

beforeAll(async () => {
  database = await startTestDatabase({ postgresUrl: inject('administrationUrl') });
});
afterAll(() => database?.stop());

interface Failure {
  error: Error;
  /** The steps up to the one that failed. */
  played: History;
  log: string[];
}

async function play({ setup, steps }: History): Promise<Failure | undefined> {
  await database.reset();
  const model = new Model(new Application(database));
  let count = 0;
  try {
    for (const step of [['deploy', setup] as Step, ...steps]) {
      const [name, given] = step;
      model.log.push(`hour ${model.now}: ${name} ${JSON.stringify(given)}`);
      await players[name](model, given as never);
      await checkInvariants(model, step);
      count += 1;
    }
    return undefined;
  } catch (error) {
    return {
      error: error as Error,
      played: { setup, steps: steps.slice(0, count) },
      log: model.log,
    };
  } finally {
    await model.application.dropRoles();
  }
}

/** Leaves out each step that the failure does not need. fast-check would keep the steps of a plot. */
async function shorten(failure: Failure): Promise<Failure> {
  const sentenceOf = ({ error }: Failure) => error.message.split('\n')[0];
  let shortest = failure;
  for (let index = failure.played.steps.length - 2; index >= 0; index -= 1) {
    const { setup, steps } = shortest.played;
    const shorter = await play({ setup, steps: steps.filter((_, each) => each !== index) });
    if (shorter && sentenceOf(shorter) === sentenceOf(failure)) {
      shortest = shorter;
    }
  }
  return shortest;
}

it.for(Object.entries(stories))('keeps the promises of jobs with %s', async ([, story]) => {
  const numRuns = runLength({ quick: 3, full: 60 });
  for (const history of await fc.sample(histories(story), { numRuns })) {
    const failure = await play(history);
    if (failure) {
      const { error, log } = await shorten(failure);
      throw new Error([error.message, ...log].join('\n'), { cause: error });
    }
  }
});
