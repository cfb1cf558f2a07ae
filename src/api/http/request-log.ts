import type { MeasuredRequest, RequestObserver } from './request-meter.ts';
import { loggedOrigin } from './request-parts.ts';

/**
 * Writes a line to the server's log for a share of the requests. Nothing in it is a text of the client: the queue
 * exists, and the access key has signed the request.
 */
export class RequestLog implements RequestObserver {
  readonly #share: number;

  /** @param share from 0 to 1 */
  constructor(share: number) {
    this.#share = share;
  }

  observe({ request, context, action, code, durationMs }: MeasuredRequest): void {
    if (Math.random() < this.#share) {
      request.log.info(
        {
          ...loggedOrigin(request),
          accessKeyId: context?.access.accessKeyId,
          action,
          queue: context?.queue?.name,
          topic: context?.topicName,
          code,
          durationMs: Math.round(durationMs * 10) / 10,
        },
        'A request was answered.',
      );
    }
  }
}
