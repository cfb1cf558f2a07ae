import { type AnyTable, isRecord, type OptionType } from './option-types.ts';

/** A member that the table of its object does not list. */
export interface UnknownOption {
  name: string;
  holder: Record<string, unknown>;
  table: AnyTable;
}

/** What a caller adds to the usual treatment of an unknown option. */
export interface UnknownOptionRules {
  /** It may also throw a more helpful error. */
  isAllowed?(option: UnknownOption): boolean;
  adviceOn?(name: string): string | undefined;
}

/**
 * Finds the mistakes that the compiler cannot see in JavaScript, or behind a spread. Every public function passes its
 * options through it. An undefined option counts as omitted.
 *
 * @param caller names the function in errors, such as `purgeQueue` or `the job email`
 * @throws {TypeError} naming an unknown option, or one whose value has the wrong type
 */
export function checkOptions(
  caller: string,
  options: unknown,
  table: AnyTable,
  rules: UnknownOptionRules = {},
): void {
  if (isRecord(options)) {
    checkMembers({ caller, rules }, '', options, table);
  } else if (options !== undefined) {
    const names = Object.keys(table).join(', ') || 'none';
    throw new TypeError(
      `The options of ${caller} must be an object, but are ${describe(options)}. It takes ${names}.`,
    );
  }
}

/** For a function without options. It lets other values pass, which `map` and event emitters add to their calls. */
export function refuseOptions(caller: string, [options]: readonly unknown[]): void {
  if (isRecord(options)) {
    checkOptions(caller, options, {});
  }
}

interface Call {
  caller: string;
  rules: UnknownOptionRules;
}

function checkMembers(
  call: Call,
  prefix: string,
  holder: Record<string, unknown>,
  table: AnyTable,
  isOpen = false,
): void {
  for (const name of isOpen ? [] : Object.keys(holder)) {
    if (!Object.hasOwn(table, name) && holder[name] !== undefined) {
      checkUnknown(call, prefix, { name, holder, table });
    }
  }
  // This also finds the options that an instance inherits.
  for (const name in table) {
    const type = table[name] as OptionType<never>;
    const value = holder[name];
    if (value !== undefined || type.isRequired) {
      checkValue(call, prefix + name, value, type);
    }
  }
}

function checkValue(call: Call, path: string, value: unknown, type: OptionType<never>): void {
  if (!type.accepts(value)) {
    throw new TypeError(
      `${path} must be ${type.expected}, but is ${describe(value)}. It was passed to ${call.caller}.`,
    );
  }
  const { members, elements } = type;
  if (members && isRecord(value)) {
    checkMembers(call, `${path}.`, value, members, type.isOpen);
  } else if (elements && Array.isArray(value)) {
    for (const [index, element] of value.entries()) {
      checkValue(call, `${path}[${index}]`, element, elements);
    }
  } else if (elements && isRecord(value)) {
    for (const [name, element] of Object.entries(value)) {
      if (element !== undefined) {
        checkValue(call, `${path}.${name}`, element, elements);
      }
    }
  }
}

function checkUnknown({ caller, rules }: Call, prefix: string, option: UnknownOption): void {
  if (!rules.isAllowed?.(option)) {
    const advice = rules.adviceOn?.(option.name) ?? suggest(option);
    const subject = caller.replace(/^(a|the) /, (article) => (article === 'a ' ? 'A ' : 'The '));
    throw new TypeError(`${subject} has no option ${prefix}${option.name}. ${advice}`);
  }
}

function suggest({ name, table }: UnknownOption): string {
  const known = Object.keys(table);
  const similar = known.filter((each) => each.toLowerCase().includes(name.toLowerCase()));
  // These two are part of unrelated options, such as messageGroupId and queueName.
  return similar.length > 0 && !/^(id|name)$/i.test(name)
    ? `Did you mean ${similar.join(' or ')}?`
    : `It takes ${known.join(', ') || 'none'}.`;
}

/** A longer string may be a key or a connection string, which must stay out of logs. */
const maxShownLength = 15;

function describe(value: unknown): string {
  if (typeof value === 'string') {
    return value.length > maxShownLength ? 'a string' : `the string '${value}'`;
  }
  if (Object(value) !== value) {
    return typeof value === 'bigint' ? `${value}n` : String(value);
  }
  const kind = Object.prototype.toString.call(value).slice('[object '.length, -1);
  const noun = /^(Object|Array|\w*Function)$/.test(kind)
    ? kind.replace('Async', '').toLowerCase()
    : kind;
  return `${/^[aeio]/i.test(noun) ? 'an' : 'a'} ${noun}`;
}
