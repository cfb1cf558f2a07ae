// Compiles only while a program that uses what 0.8.0 added to the library does.
import type { Pool } from 'pg';
import {
  type MessageError,
  type MessageStatus,
  type MessageStatusRequest,
  Trunkline,
} from '../../../../src/client/index.ts';

declare const pool: Pool;

const trunkline = new Trunkline(pool);
const request: MessageStatusRequest = { queueName: '', messageId: '' };
trunkline.messageStatus(request) satisfies Promise<MessageStatus>;

const status = await trunkline.messageStatus(request, pool);
['visible', 'dead_lettered', 'deleted', 'gone', 'other_database'] satisfies (typeof status.state)[];
status.receiveCount satisfies number | undefined;
[status.sentAt, status.visibleAt, status.firstReceivedAt, status.receivedAt] satisfies (
  | Date
  | undefined
)[];
[status.retryAt, status.deadLetteredAt, status.archivedAt] satisfies (Date | undefined)[];
[status.deadLetterQueueName, status.lastError] satisfies (string | undefined)[];
status.errors satisfies MessageError[] | undefined;

declare const error: MessageError;
error satisfies { attempt: number | undefined; at: Date | undefined; error: string | undefined };
