import type {
  DatabaseSource,
  DatabaseSourceOptions,
} from '../consumer/database/database-source.ts';
import type { ConsumerOptions } from '../consumer/options.ts';
import type { Trunkline } from '../trunkline.ts';
import type { AnyJob } from './types.ts';

/** @param Source the application's copy, if the caller is in another bundle */
export function consumerOptionsOf(
  job: AnyJob,
  Source: typeof DatabaseSource,
  sourceOptions?: DatabaseSourceOptions,
): ConsumerOptions {
  const { trunkline, options } = job['~job'];
  const { backoff, concurrency, handlerTimeoutMs, visibilityTimeout } = options;
  return {
    source: new Source(trunkline as Trunkline, job.name, sourceOptions),
    backoff,
    concurrency,
    handlerTimeoutMs,
    visibilityTimeout,
    ...(options.handler === undefined
      ? { transactionalHandler: job.handler(options.transactionalHandler) }
      : { handler: job.handler(options.handler) }),
  } as ConsumerOptions;
}
