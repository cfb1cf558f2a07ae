/**
 * Returns the attributes with which a message is sent again. As in a redrive, the reason for its dead-lettering stays
 * behind. It could exceed the limits on attributes and size, and would be shown as the new message's error.
 */
export function withoutDeadLetterReason<Value>({
  DeadLetterReason: _,
  ...attributes
}: Readonly<Record<string, Value>>): Record<string, Value> {
  return attributes;
}
