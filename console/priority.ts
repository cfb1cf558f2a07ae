import type { Message, QueueDetails } from '../src/admin/console/shapes.ts';

export const priorityAttribute = 'Trunkline.Priority';

export const priorityNames: Record<string, string> = {
  0: '0: normal',
  1: '1: high',
  2: '2: highest',
};

/** Returns 1 or 2 if that is the attribute's value, and otherwise 0. */
export function readPriority(
  attribute: { DataType: string; StringValue?: string } | undefined,
): number {
  const level = Number(attribute?.StringValue);
  return level === 1 || level === 2 ? level : 0;
}

/** A FIFO queue stores the attribute, but ignores it. */
export function priorityOf(message: Message, queue: QueueDetails): number {
  return queue.type === 'fifo' ? 0 : readPriority(message.messageAttributes[priorityAttribute]);
}
