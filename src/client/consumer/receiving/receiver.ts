import { pause, TimeoutError } from '../../../core/timers.ts';
import type { ReceiveResult } from '../../requests/message.ts';
import { isOverridden } from '../../shared/overridden-methods.ts';
import type { RecordingExchange, RecordingReport } from '../crashes/recording.ts';
import type { Scope } from '../scope.ts';

/** How long the response to a commit that has just completed may take to arrive. */
const responseGraceMs = 100;

/** The report is that of the last statement. */
export type ReceiveResponse = ReceiveResult<RecordingReport>;

interface Receive {
  count: number;
  visibilityTimeout: number;
  /** Present for a long poll. Aborting it ends the wait. */
  wait: AbortController | undefined;
  exchange: RecordingExchange | undefined;
  /** Takes note of a long poll that has found nothing, and returns true, if the same poll may go on. */
  renew(): boolean;
  /** Gets a response that missed its deadline, because the receive has counted against its messages. */
  onLateResponse(response: ReceiveResponse): Promise<void>;
}

/** Makes a receive call, and decides how long to wait if it is overdue. */
export async function receive(scope: Scope, given: Receive): Promise<ReceiveResponse> {
  const { count, visibilityTimeout, wait, renew, onLateResponse } = given;
  const { source, settings, calls, stopping } = scope;
  const waitTimeSeconds = wait === undefined ? 0 : settings.waitTimeSeconds;
  const waiting = wait ?? new AbortController();
  let report: RecordingReport | undefined;
  const exchange: RecordingExchange | undefined = given.exchange && {
    ...given.exchange,
    onReport(latest) {
      report = latest ?? report;
      given.exchange?.onReport(latest);
    },
  };
  const request = {
    maxNumberOfMessages: count,
    visibilityTimeout,
    waitTimeSeconds,
    signal: waiting.signal,
    stopping,
    ...(exchange && { exchange }),
  };
  try {
    return await calls.run(
      async (call, restartDeadline) => {
        // An application that has replaced `receive` expects it to return in time.
        if (exchange !== undefined && wait !== undefined && !isOverridden(source.receive)) {
          exchange.renew = () => {
            restartDeadline();
            return renew();
          };
        }
        const response = { messages: await source.receive(request, call), report };
        if (call.signal.aborted && !calls.isClosed) {
          await onLateResponse(response);
        }
        return response;
      },
      waitTimeSeconds * 1000 + settings.requestTimeoutMs,
      source.explainDelay && (() => mayStillRespond(scope)),
    );
  } catch (error) {
    waiting.abort();
    // A short poll fails at the queue's in-flight limit, where the long poll that follows simply waits.
    const { name, code }: { name?: unknown; code?: unknown } = Object(error);
    if (wait === undefined && (name === 'OverLimit' || code === 'OverLimit')) {
      return { messages: [], report };
    }
    throw error;
  }
}

/**
 * A receive that is still running will count against its messages, so its response is worth waiting for. Another one
 * would only claim more messages and occupy another backend. Nor would it help while the database is unreachable.
 */
async function mayStillRespond({ source, reporter, calls, stopping }: Scope): Promise<boolean> {
  const { timeoutMs } = calls;
  let failure: unknown;
  try {
    const explanation = await calls.run(
      async (call) => await source.explainDelay?.(timeoutMs / 2, call),
    );
    if (explanation === undefined) {
      await pause(responseGraceMs, stopping);
      return false;
    }
    failure = new TimeoutError(timeoutMs, explanation);
  } catch (error) {
    failure = error;
  }
  if (!calls.isClosed) {
    reporter.error(failure, 'receive');
  }
  return true;
}
