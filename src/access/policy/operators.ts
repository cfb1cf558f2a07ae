import { BlockList, isIP, isIPv4, isIPv6 } from 'node:net';
import { compilePatterns, type Matcher, unescapePattern } from './pattern.ts';

export interface Operator {
  /** Whether a policy may use this value with the operator. */
  accepts(value: string): boolean;
  /** The matcher is true if any of the values matches. The caller inverts it for operators with `Not`. */
  compile(values: readonly string[]): Matcher;
  /** Takes the place of `compile` where a match lets a request in. It matches a part of what `compile` does. */
  compileToAdmit(values: readonly string[]): Matcher;
}

const comparisons: Readonly<Record<string, (actual: number, limit: number) => boolean>> = {
  Equals: (actual, limit) => actual === limit,
  NotEquals: (actual, limit) => actual === limit,
  LessThan: (actual, limit) => actual < limit,
  LessThanEquals: (actual, limit) => actual <= limit,
  GreaterThan: (actual, limit) => actual > limit,
  GreaterThanEquals: (actual, limit) => actual >= limit,
};

export const operators: ReadonlyMap<string, Operator> = new Map([
  ...define(['StringEquals', 'StringNotEquals'], compileTexts),
  ...define(['StringEqualsIgnoreCase', 'StringNotEqualsIgnoreCase'], compileTextsWithoutCase),
  ...define(['StringLike', 'StringNotLike'], compilePatterns),
  ...define(['ArnEquals', 'ArnLike', 'ArnNotEquals', 'ArnNotLike'], compileArns),
  ...define(['Bool', 'Null'], compileTextsWithoutCase, (value) => /^(true|false)$/i.test(value)),
  ...define(['BinaryEquals'], compileTexts),
  ...define(['IpAddress', 'NotIpAddress'], compileAddresses, isRange, compileAddressesByFamily),
  ...defineComparisons('Numeric', parseNumber),
  ...defineComparisons('Date', parseTime),
]);

function define(
  names: readonly string[],
  compile: Operator['compile'],
  accepts: Operator['accepts'] = () => true,
  compileToAdmit = compile,
): [string, Operator][] {
  return names.map((name) => [name, { compile, compileToAdmit, accepts }]);
}

/** @param parse returns NaN for an invalid value, which fails every comparison */
function defineComparisons(type: string, parse: (text: string) => number): [string, Operator][] {
  return Object.entries(comparisons).flatMap(([name, holds]) => {
    const compile = (values: readonly string[]): Matcher => {
      const limits = values.map(parse);
      return (text) => {
        const actual = parse(text);
        return limits.some((limit) => holds(actual, limit));
      };
    };
    return define([type + name], compile, (value) => !Number.isNaN(parse(value)));
  });
}

function parseNumber(text: string): number {
  return /^[+-]?\d+(\.\d+)?(e[+-]?\d+)?$/i.test(text) ? Number(text) : Number.NaN;
}

/** The W3C profile of ISO 8601, except that the time zone is optional. */
const isoTime =
  /^\d{4}(-(0[1-9]|1[0-2])(-(0[1-9]|[12]\d|3[01])(T([01]\d|2[0-3]):[0-5]\d(:[0-5]\d(\.\d+)?)?(Z|[+-]([01]\d|2[0-3]):?[0-5]\d)?)?)?)?$/;

/** Parses ISO 8601 (UTC by default) or seconds since the epoch, to milliseconds. */
function parseTime(text: string): number {
  return isoTime.test(text)
    ? Date.parse(text.replace(/T[\d:.]+$/, '$&Z'))
    : parseNumber(text) * 1_000;
}

function isRange(value: string): boolean {
  const [, address = '', prefix = '0'] =
    /^([0-9a-fA-F.:]+)(?:\/(0|[1-9][0-9]*))?$/.exec(value) ?? [];
  return (isIPv4(address) && Number(prefix) <= 32) || (isIPv6(address) && Number(prefix) <= 128);
}

function compileTexts(values: readonly string[]): Matcher {
  const known = new Set(values.map(unescapePattern));
  return (text) => known.has(text);
}

function compileTextsWithoutCase(values: readonly string[]): Matcher {
  const matches = compileTexts(values.map((value) => value.toLowerCase()));
  return (text) => matches(text.toLowerCase());
}

/**
 * IAM matches the six parts of an ARN separately. A caller's ARN has exactly five colons, so matching the whole string
 * is equivalent, provided that only a final wildcard stands in for missing parts.
 */
function compileArns(values: readonly string[]): Matcher {
  return compilePatterns(
    values.filter((value) => value.split(':').length >= 6 || value.endsWith('*')),
  );
}

/** Node.js compares an IPv4 address as `::ffff:a.b.c.d`, so a range such as `::/0` contains it. */
function compileAddresses(values: readonly string[]): Matcher {
  const ranges = new BlockList();
  for (const value of values) {
    const [address = '', prefix] = value.split('/');
    const [family, length] = isIPv4(address) ? (['ipv4', 32] as const) : (['ipv6', 128] as const);
    ranges.addSubnet(address, Number(prefix ?? length), family);
  }
  return (text) => isIP(text) !== 0 && ranges.check(text, isIPv4(text) ? 'ipv4' : 'ipv6');
}

const isIPv4Client = compileAddresses(['0.0.0.0/0']);

/** An IPv4 client is in no IPv6 range, except in one that spells out the prefix `::ffff:`, which has 96 bits. */
function compileAddressesByFamily(values: readonly string[]): Matcher {
  const matches = compileAddresses(values);
  const matchesIPv4 = compileAddresses(
    values.filter((value) => !value.includes(':') || Number(value.split('/')[1] ?? 128) >= 96),
  );
  return (text) => (isIPv4Client(text) ? matchesIPv4(text) : matches(text));
}
