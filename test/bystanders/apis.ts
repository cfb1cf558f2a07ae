import { SNS } from '@aws-sdk/client-sns';
import type { Client } from 'pg';
import { expect, vi } from 'vitest';
import { Maintenance } from '../../src/engine/maintenance/maintenance.ts';
import { guardedAccess, policyOf, TestKeys } from '../access/access-keys.ts';
import { callerOf, startAdminPort } from '../admin/console/console-port.ts';
import { type Credentials, jsonClient } from '../support/clients.ts';
import type { TestDatabase } from '../support/database.ts';
import { openServer } from '../support/server.ts';
import { call } from '../support/sql-api-calls.ts';
import { account, namesakeAccounts } from './fixture.ts';

type HttpApi = 'SQS' | 'SNS' | 'console';

export type Api = 'SQL' | HttpApi;

type Caller = (name: string, input: Record<string, unknown>) => Promise<unknown>;

export interface Apis {
  ofTarget: Record<Api, Caller>;
  ofNamesake: Record<HttpApi, Caller>;
  close(): Promise<void>;
}

/** Opens a server and a console. SQL calls use `session`, which must be in the target's account. */
export async function openApis(database: TestDatabase, session: Client): Promise<Apis> {
  // Maintenance would change the fixture in the background, so it runs only as a call of the table.
  const start = vi.spyOn(Maintenance.prototype, 'start').mockReturnValue();
  const settings = { access: guardedAccess };
  const issueKey = (accountId: string): Promise<Credentials> =>
    new TestKeys(database).issue(policyOf({ Action: '*' }), { accountId });
  const server = await openServer(database.url, settings).finally(() => start.mockRestore());
  const admin = await startAdminPort(database, settings);
  const clients: { destroy(): void }[] = [];
  function callersWith(credentials: Credentials): Record<HttpApi, Caller> {
    const sqs = jsonClient(server.url, credentials);
    const sns = new SNS({ endpoint: server.url, region: 'us-east-1', credentials, maxAttempts: 1 });
    clients.push(sqs, sns);
    return {
      SQS: sdkCaller(sqs),
      SNS: sdkCaller(sns),
      console: consoleCaller(admin.url, credentials),
    };
  }
  return {
    ofTarget: { SQL: sqlCaller(session), ...callersWith(await issueKey(account)) },
    ofNamesake: callersWith(await issueKey(namesakeAccounts[0])),
    async close() {
      for (const client of clients) {
        client.destroy();
      }
      await admin.close();
      await server.close();
    },
  };
}

function sqlCaller(session: Client): Caller {
  return async (name, input) => {
    if (name === 'run_maintenance') {
      await session.query('call trunkline.run_maintenance()');
    } else if (name === 'run_maintenance_step') {
      for (let hasMore = true; hasMore;) {
        const [step] = await call<Record<string, boolean>>(session, name, input);
        hasMore = step?.[name] === true;
      }
    } else {
      await call(session, name, input);
    }
  };
}

function sdkCaller(client: object): Caller {
  return (action, input) =>
    Reflect.get(
      client,
      action.replace(/^./, (first) => first.toLowerCase()),
    ).call(client, input);
}

function consoleCaller(url: string, { accessKeyId, secretAccessKey }: Credentials): Caller {
  const headers = { authorization: `Basic ${btoa(`${accessKeyId}:${secretAccessKey}`)}` };
  return async (route, body) => {
    const answer = await callerOf(url)(route.replace(':name', `${body['name']}`), {
      body,
      headers,
    });
    expect(answer.status, JSON.stringify(answer.body)).toBe(200);
  };
}
