// One SQLSTATE covers many refusals. Those that call for advice name their reason in the error's `constraint` field.

/** The text of each reason. It is the fallback for Prisma, which drops that field. */
const texts = {
  unknown_queue: /\nThere is no queue named/,
  unknown_topic: /^Topic does not exist/,
  unknown_attribute: /^Unknown Attribute/,
  unknown_dead_letter_queue: /Reason: Dead letter target does not exist/,
  different_attributes: /^A queue already exists/,
  untyped_message_attribute: /must contain a non-empty message attribute (value|type)/,
  deduplication_without_fifo: /MessageDeduplicationId .* not valid for this queue type/,
  delay_beyond_retention: /\nA message can be delayed for three quarters/,
  delay_beyond_any_retention: /\nNo queue can delay/,
  delay_out_of_range: /^Value \S+ for parameter DelaySeconds .* must be >= 0/,
  limit_out_of_range: /\nNull removes the limit/,
  invalid_value: /\n(The value "|This limit \()/,
  partial_match: /\nSet the filter's member match/,
} as const;

export type RefusalReason = keyof typeof texts;

const reasons = Object.keys(texts) as RefusalReason[];

interface Fields {
  message: string;
  hint?: string | undefined;
  constraint?: unknown;
}

/** Returns why one of Trunkline's functions has refused a call, if the reason has a name. */
export function reasonOf({ constraint, message, hint = '' }: Fields): RefusalReason | undefined {
  return constraint
    ? reasons.find((reason) => reason === constraint)
    : reasons.find((reason) => texts[reason].test(`${message}\n${hint}`));
}
