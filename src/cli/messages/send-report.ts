import type { DuplicateTest } from '../../postgres/stores/duplicates.ts';
import { report } from '../terminal/output.ts';

/** Reports the result of a single send or publish. */
export function reportSend(
  isJson: boolean,
  verb: 'Sent' | 'Published',
  sent: { messageId: string; sequenceNumber?: string | undefined },
  isDuplicate: DuplicateTest,
): void {
  if (isDuplicate(sent.sequenceNumber)) {
    report(
      isJson,
      { ...sent, duplicates: 1 },
      `Dropped 1 message as a duplicate of ${sent.messageId}, which had the same deduplication ID in the last five minutes. To send it anyway, give it another --deduplication-id.`,
    );
  } else {
    report(isJson, sent, `${verb} the message ${sent.messageId}.`);
  }
}
