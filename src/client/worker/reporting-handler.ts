import { DeadLetterError } from '../handlers/errors.ts';
import { finishHandler } from '../handlers/finish-handler.ts';
import { attachJobResult } from '../handlers/job-result.ts';
import type { HandlerContext } from '../handlers/types.ts';
import { requireReadable, toJson } from '../jobs/reports.ts';
import type { JobMessage } from '../jobs/types.ts';
import type { StandardSchema } from '../typed/standard-schema.ts';
import type { ProgressWriter } from './progress-writer.ts';

export type Handle = (message: JobMessage, ...rest: unknown[]) => unknown;

interface Returned {
  json?: string | undefined;
  refusal?: DeadLetterError;
}

/**
 * Takes the result as soon as the handler returns, so that no middleware can change it. A bad one fails the job for
 * good, because another attempt would repeat the work and most likely return the same.
 *
 * @param surround adds the parsing and the middleware, which pass on a copy of the message but the same context
 */
export function withResult(
  handle: Handle,
  surround: (handle: Handle) => Handle,
  name: string,
  schema: StandardSchema,
): Handle {
  const returned = new WeakMap<HandlerContext, Returned>();
  const run = surround(async (message, ...rest) => {
    const context = contextIn(rest);
    const value = await finishHandler(await handle(message, ...rest));
    try {
      const written = toJson('result', value);
      await requireReadable(schema, written);
      returned.set(context, { json: written.json });
      return value;
    } catch (error) {
      // A handler that a stop has interrupted may return early, which must not fail its job.
      context.signal.throwIfAborted();
      const refusal = new DeadLetterError(
        `The handler of ${name} has run, but its result cannot be stored. ${(error as Error).message}`,
      );
      returned.set(context, { refusal });
      throw refusal;
    }
  });
  return async (message, ...rest) => {
    const context = contextIn(rest);
    try {
      await run(message, ...rest);
    } catch (error) {
      throw returned.get(context)?.refusal ?? error;
    }
    attachJobResult(message, returned.get(context)?.json);
  };
}

export function withProgress(handle: Handle, writer: ProgressWriter): Handle {
  return async (message, ...rest) => {
    const context = contextIn(rest);
    const { report, end } = writer.begin(message.receiptHandle, context.signal);
    Object.assign(context, { progress: report });
    try {
      return await finishHandler(await handle(message, ...rest));
    } finally {
      end();
    }
  };
}

function contextIn(rest: readonly unknown[]): HandlerContext {
  return rest.at(-1) as HandlerContext;
}
