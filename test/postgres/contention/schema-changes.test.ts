import { expect, it } from 'vitest';
import { jsonClient } from '../../support/clients.ts';
import { useDatabase } from '../../support/database.ts';
import { useServer } from '../../support/server.ts';

const database = useDatabase();
const server = useServer(database, { logLevel: 'silent' });

const failures = {
  'a row of another type (42804)': 'select 1 as id into v_row;',
  'a function that is gone (XX000)': `raise exception 'cache lookup failed for function 1' using errcode = 'XX000';`,
};

it.each(Object.entries(failures))(
  'answers %s with a retryable error when three retries meet it too',
  async (_what, failure) => {
    const sqs = jsonClient(server.url);
    const { QueueUrl } = await sqs.createQueue({ QueueName: 'changing' });
    await database.pool.query(`
      drop sequence if exists trunkline.calls;
      create sequence trunkline.calls;
      create or replace function trunkline._require_named_queue(p_queue_id bigint, p_account_and_name text)
      returns trunkline.queues
      language plpgsql
      as $$
      declare
        v_row record;
      begin
        -- Not undone by the failure.
        perform nextval('trunkline.calls');
        ${failure}
        return v_row;
      end
      $$`);
    await expect(sqs.sendMessage({ QueueUrl, MessageBody: 'x' })).rejects.toMatchObject({
      name: 'ServiceUnavailable',
      $metadata: { httpStatusCode: 503 },
    });
    const { rows } = await database.pool.query('select last_value as calls from trunkline.calls');
    expect(rows).toEqual([{ calls: '4' }]);
    sqs.destroy();
  },
);
