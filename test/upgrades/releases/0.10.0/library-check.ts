// Compiles only while a program that uses what 0.10.0 added to the library does.
import type { Consumer, MessageSource } from '../../../../src/client/index.ts';

declare const consumer: Consumer;
declare const source: MessageSource;

consumer.isHealthy() satisfies boolean;
await source.ping?.();
