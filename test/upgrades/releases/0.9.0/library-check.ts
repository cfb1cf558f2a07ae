// Compiles only while a program that uses what 0.9.0 added to the library does.
import type { Pool } from 'pg';
import { type Priority, Trunkline } from '../../../../src/client/index.ts';

declare const pool: Pool;

const trunkline = new Trunkline(pool);
[0, 1, 2] satisfies Priority[];
await trunkline.setQueueLimits({ queueName: '', maxInFlightPerGroup: 1 });
await trunkline.setQueueLimits({ queueName: '', maxInFlightPerGroup: null });
await trunkline.sendMessage({ queueName: '', messageBody: '', priority: 2 });
await trunkline.publish({ topicName: '', message: '', priority: 1 });
