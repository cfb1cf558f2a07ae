import type { Jobs } from '../../client/jobs/types.ts';
import type { NewQueueAttributes } from '../../client/requests/queue-attributes.ts';
import type {
  Recurrence,
  ScheduleOwner,
  ScheduleTarget,
} from '../../client/requests/schedules/requests.ts';
import type {
  CreateTopicRequest,
  SettableSubscriptionAttributes,
} from '../../client/requests/topics/requests.ts';
import type { QueueDefinition, TopicDefinition } from '../../client/typed/definitions.ts';
import type { Priority } from '../../core/messages/priority.ts';

/** The content of a queues file. Wherever an attribute takes a queue's ARN, its name works too. */
export interface Declarations {
  /** These come from `defineJob`, so a file cannot have them. */
  jobs?: Jobs;
  queues?: Readonly<Record<string, QueueDeclaration>>;
  topics?: Readonly<Record<string, TopicDeclaration>>;
  schedules?: Readonly<Record<string, ScheduleDeclaration>>;
}

/** Declarations whose schedules may have a definition as their target. */
export interface DeclarationsInput extends Omit<Declarations, 'schedules'> {
  schedules?: Readonly<Record<string, ScheduleDeclaration | TypedScheduleDeclaration>>;
}

export interface QueueDeclaration {
  attributes?: WithPolicyObject<NewQueueAttributes>;
  tags?: Readonly<Record<string, string>>;
  /** Zero deletes the archive. */
  archiveRetentionSeconds?: number;
  /** Null removes a limit, and an omitted one stays as it is. */
  limits?: {
    maxInFlight?: number | null;
    maxPerSecond?: number | null;
    maxInFlightPerGroup?: number | null;
  };
}

export interface TopicDeclaration {
  attributes?: WithPolicyObject<NonNullable<CreateTopicRequest['attributes']>>;
  tags?: Readonly<Record<string, string>>;
  /** By queue name or ARN. */
  subscriptions?:
    | readonly string[]
    | Readonly<Record<string, { attributes?: SettableSubscriptionAttributes }>>;
}

export type ScheduleDeclaration = ScheduleTarget &
  ScheduleOwner &
  Recurrence & {
    /** An object or array is sent as JSON. */
    messageBody: string | object;
    /** These have the type `String`. */
    messageAttributes?: Readonly<Record<string, string>>;
    priority?: Priority;
    messageGroupId?: string;
  };

/** The definition validates the body when the declarations are applied. */
type TypedScheduleDeclaration = Omit<ScheduleDeclaration, keyof ScheduleTarget | 'messageBody'> & {
  messageBody: unknown;
} & (
    | { queueName: QueueDefinition; topicName?: undefined; subject?: undefined }
    | { topicName: TopicDefinition; queueName?: undefined; subject?: string | undefined }
  );

type WithPolicyObject<Attributes> = Omit<Attributes, 'Policy'> & { Policy?: object | string };
