import rateLimit, { normalizeIP } from '@fastify/rate-limit';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import type { RequestLimits } from '../../config/config.ts';
import { tooManyRequests } from '../../sqs/errors.ts';
import { clientAddress } from './request-parts.ts';

const accessKeyId = 'accessKeyId';

/** Refuses requests of an address or an access key that sends too many. */
export class RequestLimiter {
  readonly #activeOfAddresses: ActiveRequestLimit;
  readonly #activeOfAccessKeys: ActiveRequestLimit;
  readonly #requireRateOfAccessKey: (request: FastifyRequest) => Promise<void>;

  private constructor(app: FastifyInstance, { address, accessKey }: RequestLimits) {
    this.#activeOfAddresses = new ActiveRequestLimit(address.activeRequests, addressOf);
    this.#activeOfAccessKeys = new ActiveRequestLimit(accessKey.activeRequests, accessKeyOf);
    this.#requireRateOfAccessKey = rateCheck(app, accessKey.requestsPerSecond, accessKeyOf);
    app.addHook('onRequest', rateCheck(app, address.requestsPerSecond, addressOf));
    if (address.activeRequests !== undefined) {
      // From the headers on, so that bodies on their way count too.
      app.addHook('onRequest', async (request) => this.#activeOfAddresses.begin(request));
      app.addHook('onSend', async (request) => this.#activeOfAddresses.end(request));
    }
  }

  /** Limits the routes that are added to the app afterwards. Returns undefined when there is no limit. */
  static async open(
    app: FastifyInstance,
    limits: RequestLimits,
  ): Promise<RequestLimiter | undefined> {
    const all = [...Object.values(limits.address), ...Object.values(limits.accessKey)];
    if (all.every((limit) => limit === undefined)) {
      return undefined;
    }
    // It counts for the 5 000 that sent last, so that millions of addresses do not fill the memory.
    await app.register(rateLimit, { global: false, timeWindow: 1_000 });
    app.decorateRequest(accessKeyId, '');
    return new RequestLimiter(app, limits);
  }

  /** @throws {SqsError} RequestThrottled when the access key has too many active requests, or sends too many */
  async forAccessKey<T>(request: FastifyRequest, id: string, work: () => Promise<T>): Promise<T> {
    request.setDecorator(accessKeyId, id);
    await this.#requireRateOfAccessKey(request);
    return await this.#activeOfAccessKeys.run(request, work);
  }
}

/** Whoever has one IPv6 address usually has all of its /64 network, so that counts as one address. */
export function addressOf(request: FastifyRequest): string {
  return normalizeIP(clientAddress(request));
}

function accessKeyOf(request: FastifyRequest): string {
  return request.getDecorator<string>(accessKeyId);
}

function rateCheck(
  app: FastifyInstance,
  max: number | undefined,
  senderOf: (request: FastifyRequest) => string,
): (request: FastifyRequest) => Promise<void> {
  if (max === undefined) {
    return async () => {};
  }
  const count = app.createRateLimit({ max, keyGenerator: senderOf });
  return async (request) => {
    const rate = await count(request);
    if (!rate.isAllowed && rate.isExceeded) {
      throw tooManyRequests();
    }
  };
}

class ActiveRequestLimit {
  readonly #limit: number | undefined;
  readonly #senderOf: (request: FastifyRequest) => string;
  readonly #active = new Map<string, number>();
  readonly #senders = new WeakMap<FastifyRequest, string>();

  constructor(limit: number | undefined, senderOf: (request: FastifyRequest) => string) {
    this.#limit = limit;
    this.#senderOf = senderOf;
  }

  async run<T>(request: FastifyRequest, work: () => Promise<T>): Promise<T> {
    this.begin(request);
    try {
      return await work();
    } finally {
      this.end(request);
    }
  }

  /** @throws {SqsError} RequestThrottled when the sender has too many active requests */
  begin(request: FastifyRequest): void {
    if (this.#limit === undefined) {
      return;
    }
    const sender = this.#senderOf(request);
    const before = this.#active.get(sender) ?? 0;
    if (before >= this.#limit) {
      throw tooManyRequests();
    }
    this.#active.set(sender, before + 1);
    this.#senders.set(request, sender);
  }

  /** Does nothing for a request that was refused, or has ended already. */
  end(request: FastifyRequest): void {
    const sender = this.#senders.get(request);
    if (sender === undefined) {
      return;
    }
    this.#senders.delete(request);
    const left = (this.#active.get(sender) ?? 1) - 1;
    if (left > 0) {
      this.#active.set(sender, left);
    } else {
      this.#active.delete(sender);
    }
  }
}
