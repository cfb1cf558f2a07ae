import type { CreateScheduleRequest } from '../../client/index.ts';
import { errorAt } from '../../config/input/input-error.ts';
import type { YamlNode } from '../../config/input/yaml.ts';
import { TrunklineError } from '../../core/errors/error.ts';
import type { MessageAttributeValues } from '../../core/messages/message-attributes.ts';
import { withPriority } from '../../core/messages/priority.ts';
import { membersOf, toJson } from '../declared-queues/declaration.ts';

export interface DeclaredSchedule {
  request: CreateScheduleRequest;
  /** Where it is in the file, such as `queues.yaml:3`. */
  place: string;
}

const stringKeys = [
  'queueName',
  'topicName',
  'cron',
  'timeZone',
  'missedRuns',
  'messageGroupId',
  'subject',
  'owner',
] as const;

/** Reads the `schedules` section of a queues file. It has no `sendAt`, which every startup would send again. */
export function readSchedules(section: YamlNode | undefined, path: string): DeclaredSchedule[] {
  function stringOf({ text, value, line }: YamlNode, key: string): string {
    if (text === undefined || value === null) {
      throw errorAt(path, line, `${key} must be a string. Put its value in quotes.`);
    }
    return text;
  }

  function attributesOf(
    node: YamlNode | undefined,
    priority: YamlNode | undefined,
  ): MessageAttributeValues | undefined {
    const attributes = Object.fromEntries(
      [...membersOf(node, path)].map(([name, value]) => [
        name,
        { dataType: 'String', stringValue: stringOf(value, `The message attribute ${name}`) },
      ]),
    );
    if (priority === undefined || priority.value === null) {
      return attributes;
    }
    try {
      return withPriority(attributes, Number(priority.text || Number.NaN));
    } catch (error) {
      throw error instanceof TrunklineError ? errorAt(path, priority.line, error.message) : error;
    }
  }

  return [...membersOf(section, path)].map(([scheduleName, node]) => {
    const members = membersOf(node, path, [
      ...stringKeys,
      'messageBody',
      'messageAttributes',
      'priority',
    ]);
    const body = members.get('messageBody');
    if (body === undefined || !members.has('cron')) {
      throw errorAt(path, node.line, `The schedule ${scheduleName} needs cron and messageBody.`);
    }
    const strings = stringKeys.flatMap((key) => {
      const member = members.get(key);
      return member === undefined || member.value === null ? [] : [[key, stringOf(member, key)]];
    });
    const isJson = body.value instanceof Map || Array.isArray(body.value);
    return {
      // The database checks the combination.
      request: {
        ...Object.fromEntries(strings),
        scheduleName,
        messageBody: isJson ? toJson(body) : stringOf(body, 'messageBody'),
        messageAttributes: attributesOf(members.get('messageAttributes'), members.get('priority')),
      },
      place: `${path}:${node.line}`,
    };
  });
}
