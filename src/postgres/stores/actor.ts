import { hostname } from 'node:os';

/** Who asked for a change, for `queue_events`. Servers and commands share one database role, which names nobody. */
export interface Actor {
  name: string;
  source: 'http' | 'console' | 'cli' | 'queues_file';
  /** A UUID under which the batches of one repair add up to a single event. */
  operationId?: string;
}

/** AWS's limits on retention and delay apply only to the SQS API, although the console runs the same actions. */
export function hasExtendedLimits(actor: Actor | undefined): boolean {
  return actor !== undefined && actor.source !== 'http';
}

/** Returns the operating system user who runs this process. */
export function localActor(source: Actor['source'], env: NodeJS.ProcessEnv): Actor {
  return { name: `${env['USER'] ?? env['USERNAME'] ?? source}@${hostname()}`, source };
}

/**
 * Returns a query that names the actor for the rest of its transaction, and then runs the given one. PostgreSQL
 * evaluates a condition that refers to no column first. Without an actor, events name the database role.
 */
export function actingFor(
  actor: Actor | undefined,
  text = 'select',
  values: readonly unknown[] = [],
): [text: string, values: unknown[]] {
  const [name, source, operationId] = [1, 2, 3].map((offset) => `$${values.length + offset}`);
  return [
    `select * from (${text}) as change where (select trunkline._act_for(${name}, ${source}, ${operationId})) is not null`,
    [...values, actor?.name, actor?.source, actor?.operationId],
  ];
}
