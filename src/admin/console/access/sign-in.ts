import { hash, randomBytes } from 'node:crypto';
import '@fastify/cookie';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { LRUCache } from 'lru-cache';
import type { Access } from '../../../access/access.ts';
import type { KeyAccessControl } from '../../../access/access-control.ts';
import { addressOf } from '../../../api/http/request-limits.ts';
import { header, originOf, unknownRequest } from '../../../api/http/request-parts.ts';
import { SqsError, tooManyRequests } from '../../../sqs/errors.ts';

const cookiePath = '/console';
const sessionSeconds = 12 * 3_600;

/** Keeps sessions, and made-up addresses, from filling the memory. */
const maxKept = 10_000;

/** How many wrong secrets a client address may send within this time. */
const maxFailures = 10;
const failuresForMs = 60_000;

/**
 * Finds out who uses the console. People sign in with an access key and get a session; scripts send the key with each
 * request. Where requests to queues need no signature, nobody has to sign in.
 */
export class SignIn {
  /** By the hashes of their tokens. */
  readonly #sessions = new LRUCache<string, { accessKeyId: string; timesDisabled: number }>({
    max: maxKept,
    ttl: sessionSeconds * 1_000,
  });
  /** By client address. The plugin for request limits would count right secrets, too. */
  readonly #failures = new LRUCache<string, number>({ max: maxKept, ttl: failuresForMs });

  /**
   * Returns undefined for somebody who has to sign in.
   *
   * @throws {SqsError} for a wrong secret
   */
  async accessOf(request: FastifyRequest, control: KeyAccessControl): Promise<Access | undefined> {
    if (!(await control.needsSignature())) {
      return await control.accessOf(unknownRequest(request));
    }
    const given = basicCredentials(header(request, 'authorization'));
    // Any other name is a login for a proxy in front of the console, which the browser sends with every request.
    if (given !== undefined && control.isKeyId(given.accessKeyId)) {
      return await control.accessOfKey(
        await this.#prove(request, control, given),
        originOf(request),
      );
    }
    const session = hash('sha256', request.cookies[cookieNameOf(request)] ?? '');
    const begun = this.#sessions.get(session);
    if (begun === undefined) {
      return undefined;
    }
    const { accessKeyId, timesDisabled } = begun;
    if ((await control.timesDisabled(accessKeyId)) > timesDisabled) {
      this.#sessions.delete(session);
      return undefined;
    }
    return await control.accessOfKey(accessKeyId, originOf(request)).catch((error: unknown) => {
      if (error instanceof SqsError && error.errorName === 'InvalidClientTokenId') {
        this.#sessions.delete(session);
        return undefined;
      }
      throw error;
    });
  }

  /** @throws {SqsError} for a wrong secret */
  async begin(
    request: FastifyRequest,
    reply: FastifyReply,
    control: KeyAccessControl,
    credentials: Credentials,
  ): Promise<Access> {
    const accessKeyId = await this.#prove(request, control, credentials);
    const token = randomBytes(32).toString('base64url');
    // With an outdated count, the session would end as soon as the key is read again.
    const timesDisabled = await control.timesDisabled(accessKeyId, { forceRefresh: true });
    this.#sessions.set(hash('sha256', token), { accessKeyId, timesDisabled });
    reply.setCookie(cookieNameOf(request), token, {
      path: cookiePath,
      httpOnly: true,
      sameSite: 'strict',
      secure: request.protocol === 'https',
      maxAge: sessionSeconds,
    });
    return await control.accessOfKey(accessKeyId, originOf(request));
  }

  end(request: FastifyRequest, reply: FastifyReply): void {
    const token = request.cookies[cookieNameOf(request)];
    if (token !== undefined) {
      this.#sessions.delete(hash('sha256', token));
    }
    reply.clearCookie(cookieNameOf(request), { path: cookiePath });
  }

  /** Returns the id of the access key. */
  async #prove(
    request: FastifyRequest,
    control: KeyAccessControl,
    { accessKeyId, secretAccessKey }: Credentials,
  ): Promise<string> {
    const address = addressOf(request);
    const countFailures = () => this.#failures.get(address) ?? 0;
    if (countFailures() >= maxFailures) {
      throw tooManyRequests();
    }
    if (!(await control.isSecretOf(accessKeyId, secretAccessKey))) {
      this.#failures.set(address, countFailures() + 1, { noUpdateTTL: true });
      throw new SqsError('InvalidClientTokenId', 'The access key ID or secret is incorrect.');
    }
    return accessKeyId;
  }
}

/** A browser shares a host's cookies among all its ports, so the name has the port that the browser sees. */
function cookieNameOf({ port }: FastifyRequest): string {
  return port ? `trunkline-console-${port}` : 'trunkline-console';
}

export interface Credentials {
  accessKeyId: string;
  secretAccessKey: string;
}

function basicCredentials(authorization: string | undefined): Credentials | undefined {
  const [, encoded] = /^Basic ([\w+/=-]+)$/i.exec(authorization ?? '') ?? [];
  if (encoded === undefined) {
    return undefined;
  }
  const [accessKeyId = '', ...rest] = Buffer.from(encoded, 'base64').toString().split(':');
  return { accessKeyId, secretAccessKey: rest.join(':') };
}
