// Compiles only while the library has what 0.2.0 added to the types of 0.1.0.
import type { ConsumerOptions, Trunkline } from '../../../../src/client/index.ts';

export type {
  CallOptions,
  fromMikroOrm,
  fromSequelize,
  MaintenanceRequest,
} from '../../../../src/client/index.ts';

declare const options: ConsumerOptions;
declare const trunkline: Trunkline;
declare const signal: AbortSignal;

({
  ...options,
  handlerTimeoutMs: 1,
  requestTimeoutMs: 1,
  maintenance: false,
}) satisfies ConsumerOptions;
await trunkline.runMaintenance({ onlyIfDue: true, timeLimitMs: 1, signal });
