import { limits } from './limits.ts';

/**
 * Matches characters that a message may not hold: all but #x9, #xA, #xD, #x20 to #xD7FF, #xE000 to #xFFFD and #x10000
 * to #x10FFFF. With the `u` flag a lone surrogate is a code point of its own, and matches too.
 * Source: SendMessage in the SQS API reference.
 */
const outsideXml = /[^\t\n\r\u{20}-\u{D7FF}\u{E000}-\u{FFFD}\u{10000}-\u{10FFFF}]/u;
const allOutsideXml = new RegExp(outsideXml, 'gu');

export function hasOnlyXmlCharacters(text: string): boolean {
  return !outsideXml.test(text);
}

/** For texts that repeat what a client sent and must go into XML. */
export function withoutForbiddenCharacters(text: string): string {
  return text.replace(allOutsideXml, '\u{FFFD}');
}

/** JSON serializers leave U+0080 to U+009F unescaped, and terminals interpret them. */
export function escapeC1Controls(json: string): string {
  return json.replace(/[\x80-\x9f]/g, (control) => `\\u00${control.charCodeAt(0).toString(16)}`);
}

const identifierForm = /^[!-~]+$/;

/** Alphanumeric and punctuation characters: the form of group, deduplication and attempt ids. */
export function isMessageIdentifier(text: string): boolean {
  return text.length <= limits.messageIdentifierLength && identifierForm.test(text);
}
