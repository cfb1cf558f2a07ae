import { expect, it, onTestFinished } from 'vitest';
import { fromPrisma, Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { createPrismaClient } from './prisma-client.ts';

const database = useDatabase();

it("outlasts Prisma's defaults of 5 s for a transaction and 2 s for a connection", async () => {
  const prisma = createPrismaClient(database.url, 1);
  onTestFinished(() => prisma.$disconnect());
  const trunkline = new Trunkline(fromPrisma(prisma));
  const createAfter = (seconds: number, queueName: string) =>
    trunkline.transaction(async (transaction, executor) => {
      await transaction.$queryRawUnsafe(`select pg_sleep(${seconds})::text`);
      await trunkline.createQueue({ queueName }, executor);
    });
  await Promise.all([createAfter(5.2, 'slow'), createAfter(0, 'waiting')]);
  expect(await trunkline.listQueues()).toEqual(['slow', 'waiting']);
});
