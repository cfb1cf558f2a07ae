import { Trunkline } from '../../client/trunkline.ts';
import type { Databases } from '../../engine/routing/databases.ts';
import { type LocatedTopic, Topics } from '../../engine/topics/topics.ts';
import { withAllDatabases, withCommandDatabase } from '../command-database.ts';
import { CommandError } from '../command-error.ts';

interface TopicContext {
  databases: Databases;
  topics: Topics;
  accountId: string;
  region: string;
}

export async function withTopics(work: (context: TopicContext) => Promise<void>): Promise<void> {
  await withCommandDatabase((main) =>
    withAllDatabases(main, (databases, accountId) =>
      work({ databases, topics: new Topics(databases), accountId, region: main.config.region }),
    ),
  );
}

/** Runs work with the library connected to the topic's database. */
export async function withTopic(
  name: string,
  work: (context: TopicContext & { located: LocatedTopic; trunkline: Trunkline }) => Promise<void>,
): Promise<void> {
  await withTopics(async (context) => {
    const located = await context.topics.find({ accountId: context.accountId, name });
    if (located === undefined) {
      throw new CommandError(`There is no topic named ${name} in account ${context.accountId}.`);
    }
    await work({ ...context, located, trunkline: new Trunkline(located.home.pools.requests) });
  });
}
