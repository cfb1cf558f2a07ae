import { limits } from '../../sqs/limits.ts';
import { TrunklineError } from '../errors/error.ts';
import { show } from '../number-range.ts';
import type { MessageAttributeValues } from './message-attributes.ts';

/** A standard queue delivers higher levels first. The default is 0. */
export type Priority = 0 | 1 | 2;

export const priorityAttribute = 'Trunkline.Priority';

/** Returns the attributes of a message with this priority. The default level needs no attribute. */
export function withPriority(
  attributes: MessageAttributeValues | undefined,
  priority: unknown,
): MessageAttributeValues | undefined {
  if (priority === undefined) {
    return attributes;
  }
  if (priority !== 0 && priority !== 1 && priority !== 2) {
    throw invalid(`priority must be the number 0, 1 or 2, but is ${show(priority)}.`);
  }
  const explicit = attributes?.[priorityAttribute];
  if (explicit !== undefined && Number(explicit.stringValue) !== priority) {
    throw invalid(
      `priority ${priority} conflicts with the message attribute ${priorityAttribute}.`,
    );
  }
  if (explicit !== undefined || priority === 0) {
    return attributes;
  }
  if (Object.keys(attributes ?? {}).length >= limits.messageAttributes) {
    throw invalid(
      `priority is sent as the message attribute ${priorityAttribute}, and a message can have only ${limits.messageAttributes} attributes.`,
    );
  }
  return { ...attributes, [priorityAttribute]: { dataType: 'Number', stringValue: `${priority}` } };
}

/** Returns a warning if one of the attributes would be the priority, but for the case of its name. */
export function priorityCaseWarning(attributes: object | undefined): string | undefined {
  const name = Object.keys(attributes ?? {}).find(
    (key) => key !== priorityAttribute && key.toLowerCase() === priorityAttribute.toLowerCase(),
  );
  return (
    name &&
    `The attribute ${name} sets no priority, because names are case-sensitive. Write ${priorityAttribute}.`
  );
}

function invalid(message: string): TrunklineError {
  return new TrunklineError('InvalidParameterValue', message);
}
