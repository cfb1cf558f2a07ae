import { types } from 'node:util';
import { epochMsOf, type Time } from '../time.ts';

/** The values that an option takes. Whoever reads the option checks its range. */
export interface OptionType<Value> {
  /** Completes the sentence "The option must be ...". */
  readonly expected: string;
  readonly accepts: (value: unknown) => boolean;
  /** If the value is an object, these are its options. */
  readonly members?: AnyTable;
  /** Whether the object may also have members that the database knows. */
  readonly isOpen?: boolean;
  /** If the value is an array or a record, this is the type of its elements. */
  readonly elements?: OptionType<never>;
  readonly isRequired?: boolean;
  /** Never set. It makes the compiler reject a type that would refuse a value which the declaration allows. */
  readonly '~takes'?: (value: Value) => void;
}

type NamesOf<Options> = Options extends unknown ? keyof Options & string : never;
type ValueOf<Options, Name> = Options extends unknown ? Options[Name & keyof Options] : never;

/** A type for each option. The compiler rejects a table that lacks one of them. */
export type OptionTable<Options> = {
  readonly [Name in NamesOf<Options>]: OptionType<Exclude<ValueOf<Options, Name>, undefined>>;
};

export type AnyTable = Readonly<Record<string, OptionType<never>>>;

export function optionType<Value>(
  expected: string,
  accepts: (value: unknown) => boolean,
): OptionType<Value> {
  return { expected, accepts };
}

/** This excludes an array, a Map, a promise and a `Temporal.Duration`, whose contents are not their members. */
export function isRecord(value: unknown): value is Record<string, unknown> {
  const tag = Object.prototype.toString.call(value);
  return tag === '[object Object]' || tag === '[object Module]';
}

const isNumber = (value: unknown): boolean => typeof value === 'number';

export const anything = optionType<unknown>('anything', () => true);
export const text = optionType<string>('a string', (value) => typeof value === 'string');
export const flag = optionType<boolean>('true or false', (value) => typeof value === 'boolean');
export const number = optionType<number>('a number', isNumber);
export const seconds = optionType<number>('a number of seconds', isNumber);
export const milliseconds = optionType<number>('a number of milliseconds', isNumber);
export const bytes = optionType<Uint8Array>('a Uint8Array', types.isUint8Array);
export const record = optionType<object>('an object', isRecord);
export const callback = optionType<(...values: never) => unknown>(
  'a function',
  (value) => typeof value === 'function',
);
export const time = optionType<Time>(
  'a valid Date, Temporal.Instant or Temporal.ZonedDateTime',
  (value) => epochMsOf(value) !== undefined,
);
export const signal = withMethod<AbortSignal>('an AbortSignal', 'addEventListener');

/** Unlike `instanceof`, this also recognizes an object of another realm, or of another copy of its package. */
export function withMethod<Value = object>(expected: string, method: string): OptionType<Value> {
  return optionType(expected, (value) => typeof Object(value)[method] === 'function');
}

export function oneOf<const Value extends string | boolean>(...values: Value[]): OptionType<Value> {
  const shown = values.map((value) => (typeof value === 'string' ? `'${value}'` : value));
  return optionType(shown.join(' or '), (value) => values.includes(value as Value));
}

/** Only the first type may have members or elements. */
export function either<First, Second>(
  first: OptionType<First>,
  second: OptionType<Second>,
): OptionType<First | Second> {
  return {
    ...(first as OptionType<First | Second>),
    expected: `${first.expected} or ${second.expected}`,
    accepts: (value) => first.accepts(value) || second.accepts(value),
  };
}

export function orNull<Value>(type: OptionType<Value>): OptionType<Value | null> {
  return {
    ...(type as OptionType<Value | null>),
    accepts: (value) => value === null || type.accepts(value),
  };
}

export function required<Value>(type: OptionType<Value>): OptionType<Value> {
  return { ...type, isRequired: true };
}

export function object<Value>(members: NoInfer<OptionTable<Value>>): OptionType<Value> {
  return { expected: 'an object', accepts: isRecord, members };
}

export function recordOf<Value>(
  elements: OptionType<Value>,
): OptionType<Readonly<Record<string, Value | undefined>>> {
  return { expected: 'an object', accepts: isRecord, elements };
}

export function arrayOf<Value>(
  elements: OptionType<Value>,
  expected = 'an array',
): OptionType<readonly Value[]> {
  return { expected, accepts: Array.isArray, elements };
}
