import { isIP } from 'node:net';
import { EnvError, type ExactValidator, makeExactValidator, makeValidator } from 'envalid';
import { defaults } from '../sqs/defaults.ts';
import type { OperatorLimits } from '../sqs/limits.ts';
import { connectionStringProblem } from './connection-string.ts';

/** What values settings may have. The texts of errors say it to the operator. */

/** A setting is wrong. The message names it and says what is allowed. */
export class ConfigError extends Error {
  override readonly name = 'ConfigError';
}

/** envalid's own validator accepts many more words for true, and its error does not name them. */
export const flag = makeValidator<boolean>((input) => {
  if (!/^(true|false)$/i.test(input)) {
    throw new EnvError('must be true or false');
  }
  return input.toLowerCase() === 'true';
});

/** Accepts any case. */
export function oneOf<Choice extends string>(choices: readonly Choice[]): ExactValidator<Choice> {
  return makeExactValidator<Choice>((input) => {
    const choice = choices.find((word) => word === input.toLowerCase());
    if (choice === undefined) {
      throw new EnvError(`must be one of ${choices.join(', ')}`);
    }
    return choice;
  });
}

function matching(form: RegExp, allowed: string) {
  return makeValidator<string>((input) => {
    if (!form.test(input)) {
      throw new EnvError(`must be ${allowed}`);
    }
    return input;
  });
}

export function integerBetween(minimum: number, maximum: number) {
  return makeValidator<number>((input) => {
    const value = Number(input);
    if (!Number.isInteger(value) || value < minimum || value > maximum) {
      throw new EnvError(`must be a whole number from ${minimum} to ${maximum}`);
    }
    return value;
  });
}

export const share = makeValidator<number>((input) => {
  const value = Number(input);
  if (!(value >= 0 && value <= 1)) {
    throw new EnvError('must be a number from 0 to 1');
  }
  return value;
});

/** A limit of SQS that may be raised. With a lower one, programs that work on AWS would fail here. */
function limitUpTo(maximum: number, name: keyof OperatorLimits) {
  return integerBetween(defaults.limits[name], maximum)({ default: undefined });
}

const yearSeconds = 365 * 86_400;

/** An answer is one text, and one of Node.js has up to 512 MiB: room for ten messages of quotation marks in XML. */
export const maxMessageSizeBytes = 8 * 1024 * 1024;

export const operatorLimits = {
  delaySeconds: limitUpTo(yearSeconds, 'delaySeconds'),
  visibilityTimeoutSeconds: limitUpTo(yearSeconds, 'visibilityTimeoutSeconds'),
  messageSizeBytes: limitUpTo(maxMessageSizeBytes, 'messageSizeBytes'),
  retentionSeconds: limitUpTo(10 * yearSeconds, 'retentionSeconds'),
};
export const purgeCooldown = integerBetween(0, 60)({ default: undefined });
export const inFlightLimit = integerBetween(1, 1_000_000_000)({ default: undefined });

/** @throws {ConfigError} if an option that was passed in code has a value that its setting would not accept */
export function checkOption(
  name: string,
  value: unknown,
  validator: { _parse(input: string): unknown },
): void {
  try {
    if (value !== undefined && value !== null) {
      validator._parse(String(value));
    }
  } catch (error) {
    throw new ConfigError(`The option ${name} ${error instanceof Error ? error.message : error}.`);
  }
}

export const requestLimit = integerBetween(1, 1_000_000);
export const hostName = matching(/^[A-Za-z0-9.:_-]+$/, 'a host name or an IP address');
export const accountId = matching(/^\d{12}$/, '12 digits');
export const region = matching(/^[a-z0-9-]+$/, 'a region name such as us-east-1');
export const httpUrl = matching(
  /^https?:\/\/[^/?#\s]+[^?#\s]*$/,
  'a URL such as https://queue.example.com',
);
export const accessKeyId = matching(/^\w{16,128}$/, '16 to 128 letters, digits and underscores');
export const secretAccessKey = matching(/^\S{16,128}$/, '16 to 128 characters without spaces');
export const encryptionKey = makeValidator<Buffer>((input) => {
  const key = Buffer.from(input, 'base64');
  if (key.length !== 32 || key.toString('base64') !== input) {
    throw new EnvError('must be 32 bytes in base64, as printed by `openssl rand -base64 32`');
  }
  return key;
});
export const pushSecrets = makeValidator<Buffer[]>((input) =>
  input.trim().split(/\s+/).map(toSigningKey),
);
/** Standard Webhooks prescribes the size. Its libraries also accept a secret without the prefix. */
function toSigningKey(input: string): Buffer {
  const encoded = input.replace(/^whsec_/, '');
  const key = Buffer.from(encoded, 'base64');
  if (key.length < 24 || key.length > 64 || key.toString('base64') !== encoded) {
    throw new EnvError(
      'must be whsec_ followed by 24 to 64 bytes in base64, as printed by `openssl rand -base64 32`, with spaces between several secrets',
    );
  }
  return key;
}
export const addressRanges = makeValidator<string[]>((input) => {
  const ranges = input.split(',').map((range) => range.trim());
  if (!ranges.every(isAddressRange)) {
    throw new EnvError('must be IP addresses or ranges such as 10.0.0.0/8, separated by commas');
  }
  return ranges;
});
export const postgresUrl = makeValidator<string>((input) => {
  const problem = connectionStringProblem(input);
  if (problem !== undefined) {
    throw new EnvError(problem);
  }
  return input;
});

export function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || (isIP(host) === 4 && host.startsWith('127.'));
}

function isAddressRange(range: string): boolean {
  const [address = '', bits, ...rest] = range.split('/');
  const maxBits = isIP(address) === 6 ? 128 : 32;
  return (
    isIP(address) !== 0 &&
    rest.length === 0 &&
    (bits === undefined || (/^\d{1,3}$/.test(bits) && Number(bits) <= maxBits))
  );
}

/** @throws {ConfigError} if only one of two settings is there that go together */
export function bothOrNone<Name extends string>(
  settings: Readonly<Record<Name, string | undefined>>,
  first: Name,
  second: Name,
): [string, string] | undefined {
  const [one, other] = [settings[first], settings[second]];
  if ((one === undefined) !== (other === undefined)) {
    throw new ConfigError(`${first} and ${second} go together. Set both, or none.`);
  }
  return one !== undefined && other !== undefined ? [one, other] : undefined;
}
