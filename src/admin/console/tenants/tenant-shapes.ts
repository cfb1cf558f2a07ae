import Type, { type Static } from 'typebox';
import { storable } from '../../topics/shapes.ts';
import { maxQueuesPerChange } from './tenant-rules.ts';

const time = Type.String({ format: 'date-time' });
const nullableTime = Type.Union([time, Type.Null()]);

const tenantName = Type.String({
  description: 'A message group ID, or the key from which jobs derive theirs.',
  pattern: storable,
  minLength: 1,
  maxLength: 256,
});

const tenantQueue = Type.Object({
  name: Type.String(),
  /** False for the queue of an `onFailed`, which a job's `pauseGroup` leaves running too. */
  isJob: Type.Boolean(),
  /** Whether a job's key is its default group. */
  hasKeyGroups: Type.Boolean(),
  retentionSeconds: Type.Integer(),
  /** The retention less the age of the oldest message. That age is ignored if the retention is two years or more. */
  secondsToExpiry: Type.Number(),
});

export const tenantQueuesQuery = Type.Object({
  paused: Type.Optional(
    Type.String({ ...tenantName, description: 'Only the queues in which this tenant is paused.' }),
  ),
});

export const tenantQueues = Type.Object({
  queues: Type.Array(tenantQueue),
});

export const pausedTenantsQuery = Type.Object({
  search: Type.String({
    description: 'A part of the name, or a whole key.',
    pattern: storable,
    maxLength: 256,
    default: '',
  }),
  offset: Type.Integer({ minimum: 0, maximum: 10_000, default: 0 }),
  limit: Type.Integer({ minimum: 1, maximum: 1_000, default: 200 }),
});

const pausedTenant = Type.Object({
  messageGroupId: Type.String(),
  /** The key from which the group was derived if that is known, or else the group's ID. */
  name: Type.String(),
  /** When its first pause began. */
  pausedAt: time,
  /** When its last pause ends. Null means when it is resumed. */
  pausedUntil: nullableTime,
  /** When its first pause ends. Null means when it is resumed. */
  firstEndsAt: nullableTime,
  /** Who asked for the pause that ends last. */
  pausedBy: Type.String(),
  queueCount: Type.Integer(),
  /** How many of those queues can expire messages before their pause ends. */
  expiringCount: Type.Integer(),
  /** Up to 20, the expiring ones first. */
  queues: Type.Array(
    Type.Object({
      name: Type.String(),
      retentionSeconds: Type.Integer(),
      isExpiring: Type.Boolean(),
    }),
  ),
  /** Whether the caller's policies allow it in any of the queues. A read-only console refuses it. */
  mayResume: Type.Boolean(),
});

export const pausedTenants = Type.Object({
  tenants: Type.Array(pausedTenant),
  hasMore: Type.Boolean(),
});

const tenantBacklog = Type.Object({
  messageGroupId: Type.String(),
  name: pausedTenant.properties.name,
  visible: Type.Integer(),
  oldestVisibleSeconds: Type.Number(),
  /** Whether the count of any queue comes from a sample. */
  isEstimate: Type.Boolean(),
  /** The largest share first. */
  queues: Type.Array(Type.Object({ name: Type.String(), visible: Type.Integer() })),
});

export const tenantBacklogs = Type.Object({
  /** Up to 10, the largest first. */
  tenants: Type.Array(tenantBacklog),
  hasMore: Type.Boolean(),
  /** Only 20 queues are counted: those that are known to have groups, and then the largest. */
  uncountedQueues: Type.Integer(),
});

export const tenantChange = Type.Object({
  name: tenantName,
  queueNames: Type.Array(Type.String(), { minItems: 1, maxItems: maxQueuesPerChange }),
});

/** Each queue is changed in a transaction of its own, so some can fail while the others succeed. */
export const tenantOutcome = Type.Object({
  done: Type.Array(Type.String()),
  failed: Type.Array(
    Type.Object({ queueName: Type.String(), code: Type.String(), message: Type.String() }),
  ),
  /** What became of each retention that a pause has raised. */
  retentionNotes: Type.Array(Type.Object({ queueName: Type.String(), note: Type.String() })),
  /** The queues in which an earlier pause lasts longer than this one, if there are any. Null means until a resume. */
  longerPauses: Type.Optional(
    Type.Array(Type.Object({ queueName: Type.String(), pausedUntil: nullableTime })),
  ),
});

export type TenantQueue = Static<typeof tenantQueue>;
export type TenantQueues = Static<typeof tenantQueues>;
export type PausedTenantsQuery = Static<typeof pausedTenantsQuery>;
export type PausedTenant = Static<typeof pausedTenant>;
export type PausedTenants = Static<typeof pausedTenants>;
export type TenantBacklog = Static<typeof tenantBacklog>;
export type TenantBacklogs = Static<typeof tenantBacklogs>;
export type TenantOutcome = Static<typeof tenantOutcome>;
