// The public declarations that 0.1.0 shipped. `Current` stands where a union may grow or a class is nominal.
import { EventEmitter } from 'node:events';
import type { Pool } from 'pg';
import type * as Current from '../../../../src/client/index.ts';

export type Backoff = (receiveCount: number, error: unknown) => number;
export declare function exponentialBackoff(options?: {
  baseSeconds?: number;
  maximumSeconds?: number;
}): Backoff;
export interface MessageAttributeValue {
  dataType: string;
  stringValue?: string | undefined;
  binaryValue?: Uint8Array | undefined;
}
export type MessageAttributeValues = Readonly<Record<string, MessageAttributeValue>>;
export interface Message {
  messageId: string;
  receiptHandle: string;
  body: string;
  messageAttributes: MessageAttributeValues;
  receiveCount: number;
  sentAt: Date;
  firstReceivedAt: Date;
  senderId: string | undefined;
  messageGroupId: string | undefined;
  messageDeduplicationId: string | undefined;
  sequenceNumber: string | undefined;
  traceHeader: string | undefined;
  deadLetterQueueSourceArn: string | undefined;
}
export declare class HandlerAbortedError extends Error {
  readonly name = 'HandlerAbortedError';
  readonly reason: Current.HandlerAbortedError['reason'];
  constructor(reason: 'message lost' | 'consumer stopped');
}
export interface SettableQueueAttributes {
  VisibilityTimeout?: number;
  DelaySeconds?: number;
  MaximumMessageSize?: number;
  MessageRetentionPeriod?: number;
  ReceiveMessageWaitTimeSeconds?: number;
  RedrivePolicy?:
    | {
        deadLetterTargetArn: string;
        maxReceiveCount: number;
      }
    | '';
  RedriveAllowPolicy?:
    | {
        redrivePermission: 'allowAll' | 'denyAll' | 'byQueue';
        sourceQueueArns?: readonly string[];
      }
    | '';
  Policy?: string;
  ContentBasedDeduplication?: boolean;
  DeduplicationScope?: 'queue' | 'messageGroup';
  FifoThroughputLimit?: 'perQueue' | 'perMessageGroupId';
  SqsManagedSseEnabled?: boolean;
  KmsMasterKeyId?: string;
  KmsDataKeyReusePeriodSeconds?: number;
}
export interface NewQueueAttributes extends SettableQueueAttributes {
  FifoQueue?: boolean;
}
export type QueueAttributes = Partial<
  Record<
    | keyof NewQueueAttributes
    | 'QueueArn'
    | 'CreatedTimestamp'
    | 'LastModifiedTimestamp'
    | 'ApproximateNumberOfMessages'
    | 'ApproximateNumberOfMessagesNotVisible'
    | 'ApproximateNumberOfMessagesDelayed',
    string
  >
>;
export interface QueueRequest {
  queueName: string;
}
export interface MessageToSend {
  messageBody: string;
  delaySeconds?: number | undefined;
  messageAttributes?: MessageAttributeValues | undefined;
  messageGroupId?: string | undefined;
  messageDeduplicationId?: string | undefined;
  traceHeader?: string | undefined;
}
export interface SendMessageRequest extends QueueRequest, MessageToSend {}
export interface SendMessageBatchRequest extends QueueRequest {
  entries: readonly MessageToSend[];
}
export interface SentMessage {
  messageId: string;
  sequenceNumber: string | undefined;
}
export interface ReceiveMessagesRequest extends QueueRequest {
  maxNumberOfMessages?: number | undefined;
  visibilityTimeout?: number | undefined;
  waitTimeSeconds?: number | undefined;
  signal?: AbortSignal | undefined;
  receiveRequestAttemptId?: string | undefined;
}
export interface ReceiptRequest extends QueueRequest {
  receiptHandle: string;
}
export interface DeadLetterMessageRequest extends ReceiptRequest {
  reason: string;
}
export interface DeleteMessageBatchRequest extends QueueRequest {
  receiptHandles: readonly string[];
}
export interface VisibilityChange {
  receiptHandle: string;
  visibilityTimeout: number;
}
export interface ChangeMessageVisibilityRequest extends QueueRequest, VisibilityChange {}
export interface ChangeMessageVisibilityBatchRequest extends QueueRequest {
  entries: readonly VisibilityChange[];
}
export interface CreateQueueRequest extends QueueRequest {
  attributes?: NewQueueAttributes | undefined;
  tags?: Readonly<Record<string, string>> | undefined;
}
export interface SetQueueAttributesRequest extends QueueRequest {
  attributes: SettableQueueAttributes;
}
export interface ListQueuesRequest {
  queueNamePrefix?: string | undefined;
}
export interface TagQueueRequest extends QueueRequest {
  tags: Readonly<Record<string, string>>;
}
export interface UntagQueueRequest extends QueueRequest {
  tagKeys: readonly string[];
}
export interface RemovePermissionRequest extends QueueRequest {
  label: string;
}
export interface AddPermissionRequest extends RemovePermissionRequest {
  awsAccountIds: readonly string[];
  actions: readonly string[];
}
export interface Tracing {
  send(
    queueName: string,
    messages: readonly MessageToSend[],
    work: (messages: readonly MessageToSend[]) => Promise<SentMessage[]>,
  ): Promise<SentMessage[]>;
  receive(queueName: string, work: () => Promise<Message[]>): Promise<Message[]>;
  handle(queueName: string, message: Message, work: () => Promise<void>): Promise<void>;
}
export interface ReceiveRequest {
  maxNumberOfMessages: number;
  visibilityTimeout: number;
  waitTimeSeconds: number;
  signal: AbortSignal;
}
export interface VisibilityRequest {
  message: Message;
  visibilityTimeout: number;
}
export interface MessageSource {
  readonly queueName: string;
  readonly receiveLimit: number;
  receive(request: ReceiveRequest): Promise<Message[]>;
  delete(messages: readonly Message[]): Promise<boolean[]>;
  deadLetter(message: Message, reason: string): Promise<boolean>;
  changeVisibility(changes: readonly VisibilityRequest[]): Promise<boolean[]>;
}
export interface TransactionalSource<Transaction> extends MessageSource {
  deleteWith(message: Message, work: (transaction: Transaction) => Promise<void>): Promise<void>;
}
export interface HandlerContext {
  signal: AbortSignal;
}
export type Handler = (message: Message, context: HandlerContext) => Promise<unknown>;
export type TransactionalHandler<Transaction> = (
  message: Message,
  transaction: Transaction,
  context: HandlerContext,
) => Promise<unknown>;
interface Settings {
  concurrency?: number;
  batchSize?: number;
  visibilityTimeout?: number;
  heartbeatIntervalMs?: number;
  waitTimeSeconds?: number;
  backoff?: Backoff;
  stopTimeoutMs?: number;
  stopOnSignals?: readonly NodeJS.Signals[];
}
interface TracingOptions {
  tracing?: Tracing | undefined;
}
interface HandlerOptions extends Settings, TracingOptions {
  source: MessageSource;
  handler: Handler;
  transactionalHandler?: never;
}
interface TransactionalOptions<Transaction> extends Settings, TracingOptions {
  source: TransactionalSource<Transaction>;
  transactionalHandler: TransactionalHandler<Transaction>;
  handler?: never;
}
export type ConsumerOptions<Transaction = never> =
  | HandlerOptions
  | TransactionalOptions<Transaction>;
export declare class DeadLetterError extends Error {
  readonly name = 'DeadLetterError';
}
export type FailedCall = 'receive' | 'heartbeat' | 'backoff' | 'delete' | 'dead-letter' | 'release';
export interface ConsumerEvents {
  received: [messages: readonly Message[]];
  empty: [];
  handled: [
    message: Message,
    details: {
      durationMs: number;
    },
  ];
  failed: [
    message: Message,
    error: unknown,
    details: {
      retryInSeconds: number;
    },
  ];
  deleted: [message: Message];
  deadLettered: [message: Message, error: DeadLetterError];
  released: [message: Message];
  stale: [message: Message];
  error: [
    error: unknown,
    details: {
      during: Current.FailedCall;
    },
  ];
  stopped: [
    details: {
      abandoned: number;
    },
  ];
}
export declare class Consumer<Transaction = never> extends EventEmitter<Current.ConsumerEvents> {
  constructor(options: ConsumerOptions<Transaction>);
  start(): void;
  run(): Promise<void>;
  stop(options?: { timeoutMs?: number | undefined }): Promise<void>;
}
export interface Executor {
  query(
    text: string,
    values: unknown[],
  ): Promise<{
    rows: readonly Record<string, unknown>[];
  }>;
}
export interface Connection<Transaction> extends Executor {
  transaction<Result>(
    work: (transaction: Transaction, executor: Executor) => Promise<Result>,
  ): Promise<Result>;
}
interface RawQuery {
  readonly sql: string;
  readonly parameters: readonly unknown[];
  readonly query: {
    readonly kind: 'RawNode';
    readonly sqlFragments: readonly string[];
    readonly parameters: readonly never[];
  };
  readonly queryId: {
    readonly queryId: string;
  };
}
interface KyselyExecutor {
  executeQuery(query: RawQuery): Promise<{
    rows: unknown[];
  }>;
}
interface KyselyDatabase<Transaction> extends KyselyExecutor {
  transaction(): {
    execute<Result>(work: (transaction: Transaction) => Promise<Result>): Promise<Result>;
  };
}
type ErrorListener = (error: Error) => void;
interface PgClient {
  query(
    text: string,
    values?: readonly unknown[],
  ): Promise<{
    rows: Record<string, unknown>[];
  }>;
  on(event: 'error', listener: ErrorListener): unknown;
  removeListener(event: 'error', listener: ErrorListener): unknown;
  release(error?: Error | boolean): void;
}
interface PgPool extends Executor {
  query(text: string, values: readonly unknown[]): ReturnType<Executor['query']>;
  query(statement: {
    text: string;
    values: unknown[];
    name?: string;
  }): ReturnType<Executor['query']>;
  connect(): Promise<PgClient>;
}
export type TransactionLike = Executor | KyselyExecutor;
export type DatabaseLike = TransactionLike | PgPool | KyselyDatabase<never> | Connection<never>;
export type TransactionOf<Database> = Database extends {
  transaction(): {
    execute(work: infer Work): unknown;
  };
}
  ? Work extends (transaction: infer Transaction) => unknown
    ? Transaction
    : never
  : Database extends {
        transaction(
          work: (transaction: infer Transaction, executor: Executor) => Promise<unknown>,
        ): unknown;
      }
    ? Transaction
    : Database extends {
          connect: {
            (): Promise<infer Client>;
            (callback: never): void;
          };
        }
      ? Client
      : never;
declare abstract class QueueAdministration {
  createQueue(options: CreateQueueRequest, transaction?: TransactionLike): Promise<boolean>;
  deleteQueue(options: QueueRequest, transaction?: TransactionLike): Promise<void>;
  purgeQueue(options: QueueRequest, transaction?: TransactionLike): Promise<void>;
  listQueues(options?: ListQueuesRequest, transaction?: TransactionLike): Promise<string[]>;
  getQueueAttributes(
    options: QueueRequest,
    transaction?: TransactionLike,
  ): Promise<QueueAttributes>;
  setQueueAttributes(
    options: SetQueueAttributesRequest,
    transaction?: TransactionLike,
  ): Promise<void>;
  listDeadLetterSourceQueues(
    options: QueueRequest,
    transaction?: TransactionLike,
  ): Promise<string[]>;
  tagQueue(options: TagQueueRequest, transaction?: TransactionLike): Promise<void>;
  untagQueue(options: UntagQueueRequest, transaction?: TransactionLike): Promise<void>;
  listQueueTags(
    options: QueueRequest,
    transaction?: TransactionLike,
  ): Promise<Record<string, string>>;
  addPermission(options: AddPermissionRequest, transaction?: TransactionLike): Promise<void>;
  removePermission(options: RemovePermissionRequest, transaction?: TransactionLike): Promise<void>;
}
export interface TrunklineOptions {
  maximumPauseMs?: number;
  tracing?: Tracing | undefined;
}
export declare class Trunkline<
  Database extends DatabaseLike = DatabaseLike,
> extends QueueAdministration {
  constructor(database: Database, options?: TrunklineOptions);
  sendMessage(options: SendMessageRequest, transaction?: TransactionLike): Promise<SentMessage>;
  sendMessageBatch(
    options: SendMessageBatchRequest,
    transaction?: TransactionLike,
  ): Promise<SentMessage[]>;
  receiveMessages(
    request: ReceiveMessagesRequest,
    transaction?: TransactionLike,
  ): Promise<Message[]>;
  deleteMessage(options: ReceiptRequest, transaction?: TransactionLike): Promise<void>;
  deleteMessageBatch(
    options: DeleteMessageBatchRequest,
    transaction?: TransactionLike,
  ): Promise<void>;
  deleteMessageOrIgnore(options: ReceiptRequest, transaction?: TransactionLike): Promise<boolean>;
  deleteMessageBatchOrIgnore(
    options: DeleteMessageBatchRequest,
    transaction?: TransactionLike,
  ): Promise<boolean[]>;
  deadLetterMessage(
    options: DeadLetterMessageRequest,
    transaction?: TransactionLike,
  ): Promise<void>;
  changeMessageVisibility(
    options: ChangeMessageVisibilityRequest,
    transaction?: TransactionLike,
  ): Promise<void>;
  changeMessageVisibilityBatch(
    options: ChangeMessageVisibilityBatchRequest,
    transaction?: TransactionLike,
  ): Promise<void>;
  transaction<Result>(
    work: (transaction: TransactionOf<Database>, executor: Executor) => Promise<Result>,
  ): Promise<Result>;
}
export declare class DatabaseSource<Database extends DatabaseLike>
  implements TransactionalSource<TransactionOf<Database>>
{
  readonly receiveLimit = 1000;
  readonly queueName: string;
  constructor(trunkline: Current.Trunkline<Database>, queueName: string);
  receive(request: ReceiveRequest): Promise<Message[]>;
  delete(messages: readonly Message[]): Promise<boolean[]>;
  deadLetter(options: Message, reason: string): Promise<boolean>;
  changeVisibility(changes: readonly VisibilityRequest[]): Promise<boolean[]>;
  deleteWith(
    options: Message,
    work: (transaction: TransactionOf<Database>) => Promise<void>,
  ): Promise<void>;
}
interface SqsMessage {
  MessageId?: string | undefined;
  ReceiptHandle?: string | undefined;
  Body?: string | undefined;
  MD5OfBody?: string | undefined;
  Attributes?: Partial<Record<string, string>> | undefined;
  MessageAttributes?:
    | Record<
        string,
        {
          DataType: string | undefined;
          StringValue?: string | undefined;
          BinaryValue?: Uint8Array | undefined;
        }
      >
    | undefined;
}
interface FailedEntry {
  Id: string | undefined;
  Code: string | undefined;
  SenderFault: boolean | undefined;
  Message?: string | undefined;
}
interface BatchAnswer {
  Failed?: FailedEntry[] | undefined;
}
export interface SqsClient {
  receiveMessage(
    input: {
      QueueUrl: string;
      MaxNumberOfMessages: number;
      VisibilityTimeout: number;
      WaitTimeSeconds: number;
      MessageSystemAttributeNames: ['All'];
      MessageAttributeNames: ['All'];
    },
    options: {
      abortSignal: AbortSignal;
    },
  ): Promise<{
    Messages?: SqsMessage[] | undefined;
  }>;
  deleteMessageBatch(input: {
    QueueUrl: string;
    Entries: {
      Id: string;
      ReceiptHandle: string;
    }[];
  }): Promise<BatchAnswer>;
  changeMessageVisibilityBatch(input: {
    QueueUrl: string;
    Entries: {
      Id: string;
      ReceiptHandle: string;
      VisibilityTimeout: number;
    }[];
  }): Promise<BatchAnswer>;
}
export declare class SqsSource implements MessageSource {
  readonly receiveLimit: 10;
  readonly queueName: string;
  constructor(client: SqsClient, queueUrl: string);
  receive(request: ReceiveRequest): Promise<Message[]>;
  delete(messages: readonly Message[]): Promise<boolean[]>;
  deadLetter(): Promise<never>;
  changeVisibility(changes: readonly VisibilityRequest[]): Promise<boolean[]>;
}
export type ErrorCode =
  | 'AccessDenied'
  | 'BatchEntryIdsNotDistinct'
  | 'BatchRequestTooLong'
  | 'EmptyBatchRequest'
  | 'EmptyValue'
  | 'IncompleteSignature'
  | 'InternalFailure'
  | 'InvalidAction'
  | 'InvalidAddress'
  | 'InvalidAttributeName'
  | 'InvalidAttributeValue'
  | 'InvalidBatchEntryId'
  | 'InvalidClientTokenId'
  | 'InvalidMessageContents'
  | 'InvalidParameterValue'
  | 'MalformedInput'
  | 'MissingAuthenticationToken'
  | 'MissingParameter'
  | 'OverLimit'
  | 'PurgeQueueInProgress'
  | 'QueueDeletedRecently'
  | 'QueueDoesNotExist'
  | 'QueueNameExists'
  | 'ReceiptHandleIsInvalid'
  | 'RequestEntityTooLarge'
  | 'RequestThrottled'
  | 'ResourceNotFoundException'
  | 'ServiceUnavailable'
  | 'SignatureDoesNotMatch'
  | 'TooManyEntriesInBatchRequest'
  | 'UnsupportedOperation'
  | 'ReceiptHandleExpired';
export declare class TrunklineError extends Error {
  readonly name: string;
  readonly code: Current.ErrorCode;
  readonly sqlState: string | undefined;
  constructor(
    code: Current.ErrorCode,
    message: string,
    {
      sqlState,
      cause,
    }?: {
      sqlState?: string;
      cause?: unknown;
    },
  );
}
export declare class ReceiptHandleExpiredError extends TrunklineError {
  readonly name = 'ReceiptHandleExpiredError';
  constructor(
    message: string,
    details?: {
      sqlState?: string;
      cause?: unknown;
    },
  );
}
interface DrizzleExecutor<Query> {
  execute(query: Query): PromiseLike<unknown>;
}
interface DrizzleDatabase<Query, Transaction> extends DrizzleExecutor<Query> {
  transaction<Result>(work: (transaction: Transaction) => Promise<Result>): Promise<Result>;
}
export declare function fromDrizzle<Query, Transaction extends DrizzleExecutor<Query>>(
  database: DrizzleDatabase<Query, Transaction>,
  sql: (strings: TemplateStringsArray, ...values: unknown[]) => Query,
): Connection<Transaction>;
interface KnexExecutor {
  raw(text: string, bindings: never[]): PromiseLike<unknown>;
}
interface KnexDatabase<Transaction> extends KnexExecutor {
  transaction<Result>(work: (transaction: Transaction) => Promise<Result>): Promise<Result>;
}
export declare function fromKnex<Transaction extends KnexExecutor>(
  knex: KnexDatabase<Transaction>,
): Connection<Transaction>;
interface PostgresJsExecutor {
  unsafe(text: string, values: never[]): PromiseLike<unknown>;
}
interface PostgresJsDatabase extends PostgresJsExecutor {
  begin(...work: never[]): Promise<unknown>;
}
type PostgresJsTransaction<Database> = Database extends {
  begin: {
    (work: infer Work): unknown;
    (options: string, work: infer _Same): unknown;
  };
}
  ? Work extends (transaction: infer Transaction) => unknown
    ? Transaction
    : never
  : never;
export declare function fromPostgresJs<Database extends PostgresJsDatabase>(
  sql: Database,
): Connection<PostgresJsTransaction<Database>>;
export declare function fromPostgresJs(sql: PostgresJsExecutor): Executor;
interface PrismaExecutor {
  $queryRawUnsafe(text: string, ...values: unknown[]): PromiseLike<unknown>;
}
interface PrismaDatabase<Transaction> extends PrismaExecutor {
  $transaction<Result>(work: (transaction: Transaction) => Promise<Result>): Promise<Result>;
}
export declare function fromPrisma<Transaction extends PrismaExecutor>(
  prisma: PrismaDatabase<Transaction>,
): Connection<Transaction>;
export declare function fromPrisma(prisma: PrismaExecutor): Executor;
interface TypeOrmExecutor {
  query(text: string, values?: unknown[]): Promise<unknown>;
}
interface TypeOrmDataSource<Manager> extends TypeOrmExecutor {
  readonly manager: Manager;
  transaction(work: (manager: Manager) => Promise<unknown>): Promise<unknown>;
}
export declare function fromTypeOrm<Manager extends TypeOrmExecutor>(
  dataSource: TypeOrmDataSource<Manager>,
): Connection<Manager>;
export declare function fromTypeOrm(manager: TypeOrmExecutor): Executor;
export declare const openTelemetry: Tracing;
interface OperatorLimits {
  delaySeconds: number;
  visibilityTimeoutSeconds: number;
  messageSizeBytes: number;
  retentionSeconds: number;
}
export interface TrunklinePluginOptions {
  pool: Pool;
  prefix?: string;
  isApiOff?: boolean;
  baseUrl?: string;
  accountId?: string;
  region?: string;
  inFlightLimits?: {
    standard: number;
    fifo: number;
  };
  limits?: Partial<OperatorLimits>;
  directDatabaseUrl?: string;
}
export declare class MigrationError extends Error {
  readonly name = 'MigrationError';
}
interface Release {
  version: string;
  oldestServerVersion: string;
  migrationsDirectory: string;
}
type Log = (message: string) => void;
export declare function migrate(
  connectionString: string,
  log?: Log,
  {
    release,
    attempts,
  }?: {
    release?: Release;
    attempts?: number;
  },
): Promise<void>;
export declare function reasonAgainstUse(
  pool: Pool,
  {
    onlyReads,
  }?: {
    onlyReads?: boolean | undefined;
  },
): Promise<string | undefined>;
