import type { MessageToSend, QueueRequest } from '../requests.ts';

export interface KeyedMessageRequest extends QueueRequest {
  /** 1 to 256 characters. */
  messageKey: string;
}

export interface SendKeyedMessageRequest
  extends KeyedMessageRequest,
    Omit<MessageToSend, 'messageDeduplicationId'> {
  /** What happens to a message with this key that has not been received yet; `keep` by default. */
  onConflict?: 'keep' | 'replace' | undefined;
  /** The message is due at most this long after its first send, however often it is replaced. */
  maxDelaySeconds?: number | undefined;
}

export interface SentKeyedMessage {
  /** The ID of the message that was sent, kept or replaced. */
  messageId: string;
  outcome: 'sent' | 'kept' | 'replaced';
}
