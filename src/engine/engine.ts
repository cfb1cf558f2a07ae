import type { OperatorLimits } from '../sqs/limits.ts';
import { ActiveRequests } from './active-requests.ts';
import { QueueCache } from './queue-cache.ts';
import type { Databases } from './routing/databases.ts';

/** The queues of all databases, as operations use them. All requests share one engine. */
export interface Engine {
  databases: Databases;
  queues: QueueCache;
  activeRequests: ActiveRequests;
  region: string;
  /** Of this server. Requests may be large enough for such a message. */
  messageSizeLimitBytes: number;
  /** How long the name of a deleted queue stays taken, in seconds. */
  deletedNameCooldownSeconds: number;
}

export interface EngineOptions {
  region: string;
  limits: OperatorLimits;
  deletedNameCooldownSeconds: number;
}

export function createEngine(
  databases: Databases,
  { region, limits, deletedNameCooldownSeconds }: EngineOptions,
): Engine {
  return {
    databases,
    queues: new QueueCache(databases, region),
    activeRequests: new ActiveRequests(),
    region,
    messageSizeLimitBytes: limits.messageSizeBytes,
    deletedNameCooldownSeconds,
  };
}
