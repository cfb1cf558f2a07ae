import { Trunkline } from '../../client/trunkline/trunkline.ts';
import { type LocatedTopic, Topics } from '../../engine/topics/topics.ts';
import type { CommandContext } from '../command-database.ts';
import { CommandError } from '../command-error.ts';

/** Returns a topic, and the library connected to its database. */
export async function findTopic(
  { databases, accountId }: CommandContext,
  name: string,
): Promise<{ located: LocatedTopic; trunkline: Trunkline }> {
  const located = await new Topics(databases).find({ accountId, name });
  if (located === undefined) {
    throw new CommandError(`There is no topic named ${name} in account ${accountId}.`);
  }
  return { located, trunkline: new Trunkline(located.home.pools.requests) };
}
