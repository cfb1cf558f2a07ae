import { attributesMd5, textMd5 } from '../../sqs/message-attributes.ts';
import { toStoredAttributes } from '../shared/messages/message-attributes.ts';
import type { MessageToSend, SentMessage } from './requests.ts';

/**
 * The MD5 digests that results had before 0.1.0. They are non-enumerable getters, so a program that does not read them
 * hashes nothing, and its results serialize and compare as in 0.1.0.
 */
function digest<Result>(
  name: string,
  get: (this: Result) => string | undefined,
): PropertyDescriptorMap {
  // Programs written for 0.1.0 may assign a property of this name.
  function set(this: Result, value: unknown): void {
    Object.defineProperty(this, name, { value, writable: true, enumerable: true });
  }
  return { [name]: { get, set, configurable: true } };
}

const bodyDigest = digest('md5OfBody', function (this: { body: string }) {
  return textMd5(this.body);
});

export function withBodyDigest<Message extends { body: string }>(message: Message): Message {
  return Object.defineProperties(message, bodyDigest);
}

export function withSentDigests(
  sent: SentMessage,
  { messageBody, messageAttributes }: MessageToSend,
): SentMessage {
  return Object.defineProperties(sent, {
    ...digest('md5OfMessageBody', () => textMd5(messageBody)),
    ...digest('md5OfMessageAttributes', () => {
      const attributes = toStoredAttributes(messageAttributes) ?? {};
      return Object.keys(attributes).length > 0 ? attributesMd5(attributes) : undefined;
    }),
  });
}
