import { it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { prerequisite } from '../../support/prerequisites.ts';
import { pythonWith } from '../../support/python.ts';
import { requiresSignatures, useServer } from '../../support/server.ts';
import { expectTransactionalSends } from './scenario.ts';

const database = useDatabase();
const server = useServer(database, requiresSignatures);
const python = pythonWith('boto3, sqlalchemy.dialects.postgresql.psycopg, psycopg');
const hasBoto3 = prerequisite('boto3 with SQLAlchemy', python !== undefined);
const asyncPython = pythonWith('aioboto3, asyncpg, sqlalchemy, fastapi, httpx');
const hasAioboto3 = prerequisite('aioboto3 with FastAPI', asyncPython !== undefined);

it.runIf(hasBoto3)("boto3 sends in SQLAlchemy's transaction", () =>
  expectTransactionalSends(database, server, 'python', [python ?? '', 'sender.py']),
);

it.runIf(hasAioboto3)(
  "aioboto3 sends in an AsyncSession, and no hook takes the other's client",
  () =>
    expectTransactionalSends(database, server, 'async', [asyncPython ?? '', 'async_sender.py'], {
      moreBodies: ['route', 'route in a batch', 'background', 'background in a batch'],
    }),
);

it("the JavaScript SDK sends in node-postgres's transaction", () =>
  expectTransactionalSends(database, server, 'node', [process.execPath, 'sender.mjs']));
