import { isIPv6 } from 'node:net';
import type { ConnectionParameters } from '../../config/connection-string.ts';
import { isDatabaseError } from '../statements/is-database-error.ts';
import { isConnectionFailure } from '../statements/sqlstate.ts';
import { isTlsUnsupported, isTransportRejected } from './connection-advice.ts';
import { SessionMismatch } from './connection-requirements.ts';
import { type Target, targetsOf } from './connection-targets.ts';

export interface FailedAttempt {
  address: string;
  error: Error;
}

/** Hosts responded, but none takes writes. The message has no addresses, because `/health` shows it to anyone. */
export class NoPrimaryError extends Error {
  override readonly name = 'NoPrimaryError';

  constructor({ target_session_attrs: wanted }: ConnectionParameters) {
    super(`no host is the primary, so none can match target_session_attrs=${wanted}`);
  }
}

/** Says what each host did. */
function describeAttempts(failures: readonly FailedAttempt[]): string {
  const reasons = new Map(failures.map(({ address, error }) => [address, reasonOf(error)]));
  return [...reasons].map(([address, reason]) => `${address}: ${reason}`).join('; ');
}

function reasonOf(error: Error): string {
  if (error instanceof SessionMismatch) {
    return error.found;
  }
  // A name with several addresses fails with an AggregateError, which has a code but no message.
  return error.message === 'timeout expired'
    ? 'no response'
    : error.message || Object(error).code || String(error);
}

export function addressOf({ host, port }: Pick<Target, 'host' | 'port'>): string {
  return `${isIPv6(host) ? `[${host}]` : host}:${port}`;
}

/** The address that last accepted a connection, by host list. All of a process's pools and clients share it. */
const lastGood = new Map<string, { address: string; hasGoneSilent: boolean }>();

function hostListOf({ host, hostaddr, port, target_session_attrs }: ConnectionParameters): string {
  return JSON.stringify([host, hostaddr, port, target_session_attrs]);
}

/** Unlike libpq, starts with the last good host, so that a silent one delays one connection instead of all. */
export function orderedTargets(parameters: ConnectionParameters): Target[] {
  const last = lastGood.get(hostListOf(parameters));
  const lastRank = last?.hasGoneSilent ? 1 : -1;
  const rank = (target: Target): number => (addressOf(target) === last?.address ? lastRank : 0);
  return targetsOf(parameters).sort((one, other) => rank(one) - rank(other));
}

/** Without `target_session_attrs` a standby accepts connections too. Preferring it would outlast the outage. */
export function rememberTarget(
  parameters: ConnectionParameters,
  target: Target,
  isReadOnly: boolean,
): void {
  if (isReadOnly) {
    lastGood.delete(hostListOf(parameters));
  } else {
    lastGood.set(hostListOf(parameters), { address: addressOf(target), hasGoneSilent: false });
  }
}

/** Moves a host to the end of the list, unless that could lead to a standby. */
export function suspectTarget(parameters: ConnectionParameters, address: string): void {
  const last = lastGood.get(hostListOf(parameters));
  if (last?.address === address && isPrimaryWanted(parameters)) {
    last.hasGoneSilent = true;
  }
}

function isPrimaryWanted({ target_session_attrs: wanted }: ConnectionParameters): boolean {
  return wanted === 'read-write' || wanted === 'primary';
}

/** Kept apart from the errors, whose messages `/health` shows to anyone. */
const attempts = new WeakMap<Error, string>();

/** Returns what each host did, if this error ended a search among several hosts or for a primary. */
export function attemptsBehind(error: unknown): string | undefined {
  return error instanceof Error ? attempts.get(error) : undefined;
}

/** Returns the error to throw when no host has accepted the connection. */
export function failureOfAll(
  failures: readonly FailedAttempt[],
  parameters: ConnectionParameters,
): Error | undefined {
  const error = mostTelling(failures, parameters);
  const isList = (parameters.host ?? parameters.hostaddr)?.includes(',');
  if (error !== undefined && (isList || error instanceof NoPrimaryError)) {
    attempts.set(error, describeAttempts(failures));
  }
  return error;
}

/** Returns the error of the attempt that got furthest. */
function mostTelling(
  failures: readonly FailedAttempt[],
  parameters: ConnectionParameters,
): Error | undefined {
  const errors = failures.map(({ error }) => error);
  const specific = errors.filter((error) => !isTransportRejected(error) && !('syscall' in error));
  const lasting = specific.find((error) => !isConnectionFailure(error));
  if (lasting !== undefined) {
    return lasting;
  }
  if (isPrimaryWanted(parameters) && errors.some((error) => error instanceof SessionMismatch)) {
    return new NoPrimaryError(parameters);
  }
  return (
    specific.find((error) => isDatabaseError(error)) ??
    specific[0] ??
    errors.find((error) => !isTlsUnsupported(error)) ??
    errors[0]
  );
}
