// Compiles only while a program that uses what 0.12.0 added to the library does.
import { z } from 'zod';
import { defineQueue, type Trunkline } from '../../../../src/client/index.ts';

declare const trunkline: Trunkline;

const queueName = defineQueue('exports', { schema: z.string() });
await trunkline.receiveMessages({ queueName });
const { phase } = await trunkline.messageStatus({ queueName, messageId: '' });
phase satisfies 'queued' | 'running' | 'retrying' | 'done' | 'dead_lettered' | 'unknown';
