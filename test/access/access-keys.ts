import { randomBytes } from 'node:crypto';
import { afterAll } from 'vitest';
import { issueAccessKey } from '../../src/access/issue-access-key.ts';
import { SecretCipher } from '../../src/access/secret-cipher.ts';
import { StatementRunner } from '../../src/postgres/statements/statement.ts';
import { typedDatabase } from '../../src/postgres/statements/typed-database.ts';
import { AccessKeyStore } from '../../src/postgres/stores/access-key-store.ts';
import type { Protocol, SqsClient } from '../support/both-protocols.ts';
import { type Credentials, jsonClient, queryClient } from '../support/clients.ts';
import { type TestDatabase, useDatabase } from '../support/database.ts';
import { type TestServer, useServer } from '../support/server.ts';

export const rootKey = {
  accessKeyId: 'ROOTKEYOFTHETESTS',
  secretAccessKey: 'secret-of-the-root-key',
};
export const encryptionKey = randomBytes(32);
export const guardedAccess = {
  rootKey,
  encryptionKeys: [encryptionKey],
  isOpenWithoutKeys: false,
} as const;

export const ownAccount = '000000000000';
export const otherAccount = '111111111111';

export interface PolicyStatement {
  Effect?: 'Allow' | 'Deny';
  Action?: string | string[] | undefined;
  Resource?: string | string[] | undefined;
  [member: string]: unknown;
}

export function policyOf(...statements: PolicyStatement[]): string {
  return JSON.stringify({
    Version: '2012-10-17',
    Statement: statements.map((statement) => ({
      Effect: 'Allow',
      Action: 'sqs:*',
      Resource: '*',
      ...statement,
    })),
  });
}

/** The access keys of a test's database. */
export class TestKeys {
  readonly store: AccessKeyStore;

  constructor({ pool }: TestDatabase) {
    this.store = new AccessKeyStore(new StatementRunner(pool), typedDatabase(pool));
  }

  async issue(
    policy: string = policyOf({}),
    { accountId = ownAccount, userName = 'ann' } = {},
  ): Promise<Credentials> {
    const cipher = new SecretCipher([encryptionKey]);
    return await issueAccessKey(this.store, cipher, { accountId, userName, policy });
  }
}

export interface GuardedServer extends TestServer {
  keys: TestKeys;
  database: TestDatabase;
  /** Returns a client that is closed after the tests of the file. */
  client(protocol: Protocol, credentials?: Credentials): SqsClient;
}

/** A server that asks for signatures. */
export function useGuardedServer(): GuardedServer {
  const database = useDatabase();
  const server = useServer(database, { access: guardedAccess });
  const clients: SqsClient[] = [];
  afterAll(() => {
    for (const client of clients) {
      client.destroy();
    }
  });
  return Object.assign(server, {
    database,
    get keys() {
      return new TestKeys(database);
    },
    client(protocol: Protocol, credentials: Credentials = rootKey) {
      const open = protocol === 'JSON' ? jsonClient : queryClient;
      const client = open(server.url, credentials);
      clients.push(client);
      return client;
    },
  });
}
