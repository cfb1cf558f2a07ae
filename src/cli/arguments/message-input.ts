import { standardInput } from '../../config/input/input-error.ts';
import { readVerbatim } from '../../config/input/text.ts';
import type { MessageAttributeValues } from '../../core/messages/message-attributes.ts';
import type { Priority } from '../../core/messages/priority.ts';
import { isBase64 } from '../../sqs/message-attribute-checks.ts';
import { CommandError } from '../command-error.ts';
import { host } from '../terminal/host.ts';

export const messageBody = {
  type: 'string',
  describe: 'The text; without it, standard input is sent as it is',
} as const;

export const messageOptions = {
  attribute: {
    type: 'string',
    array: true,
    nargs: 1,
    default: [],
    describe: 'name=value or name:type=value; may be repeated',
  },
  priority: {
    type: 'string',
    requiresArg: true,
    describe: '0 (the default), 1 or 2; a standard queue delivers higher levels first',
    // The library checks the level. As a number option, an empty string would become 0.
    coerce: (value: string) => (/^\d$/.test(value) ? Number(value) : Number.NaN) as Priority,
  },
  group: { type: 'string', describe: 'The message group' },
  'deduplication-id': { type: 'string', describe: 'For FIFO queues and topics' },
} as const;

export async function readStandardInput(): Promise<string> {
  if (host().stdin.isTTY) {
    throw new CommandError('Pass the message body as an argument or on standard input.');
  }
  return await readVerbatim(host().stdin, standardInput);
}

/** @throws {CommandError} */
export function readAttributes(given: readonly string[]): MessageAttributeValues {
  const names = new Set<string>();
  return Object.fromEntries(
    [...new Set(given)].map((text) => {
      const [, name = '', dataType = 'String', value = ''] =
        /^([^:=]+)(?::([^=]+))?=(.*)$/s.exec(text) ?? [];
      if (name === '') {
        throw new CommandError(`--attribute must be name=value or name:type=value, not ${text}`);
      }
      if (names.has(name)) {
        throw new CommandError(`The attribute ${name} has two values.`);
      }
      names.add(name);
      if (dataType.startsWith('Binary') && !isBase64(value)) {
        throw new CommandError(`The value of the attribute ${name} is not valid base64.`);
      }
      return [
        name,
        dataType.startsWith('Binary')
          ? { dataType, binaryValue: Buffer.from(value, 'base64') }
          : { dataType, stringValue: value },
      ];
    }),
  );
}
