import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { prerequisite } from '../../support/prerequisites.ts';
import { awsEnvironment, startProgram } from '../../support/programs.ts';
import { pythonWith } from '../../support/python.ts';
import { requiresSignatures, useServer } from '../../support/server.ts';
import { hooks } from './scenario.ts';

const python = pythonWith('celery, django, psycopg');

describe.runIf(prerequisite('Celery with Django', python !== undefined))('The Celery hook', () => {
  const database = useDatabase();
  const server = useServer(database, requiresSignatures);

  /** Runs a function of `celery_sender.py`, and returns the names of the tasks that it has stored. */
  async function tasksSentBy(name: string): Promise<string[]> {
    await database.pool.query(
      `select trunkline.create_queue('celery', '{"VisibilityTimeout": 600}')`,
    );
    const { ended, output } = startProgram(python ?? '', ['celery_sender.py', name], {
      cwd: import.meta.dirname,
      databaseUrl: database.url,
      environment: {
        ...awsEnvironment(server.url),
        PYTHONPATH: hooks,
        PYTHONDONTWRITEBYTECODE: '1',
      },
    });
    expect(await ended, output()).toBe(0);
    const { rows } = await database.pool.query(
      `select body from trunkline.receive_message('celery', 100)`,
    );
    return rows.map(({ body }) => JSON.parse(atob(body)).headers.task).sort();
  }

  it('sends to the server that the settings name, and never falls back to AWS', async () => {
    expect(await tasksSentBy('endpoints')).toEqual([
      'AWS_ENDPOINT_URL',
      'AWS_ENDPOINT_URL_SQS',
      'predefined_queues',
    ]);
  });

  it("sends in another database's transaction only from on_commit", async () => {
    expect(await tasksSentBy('aliases')).toEqual(['committed request', 'immediate callback']);
  });
});
