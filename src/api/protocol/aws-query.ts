import { isUtf8 } from 'node:buffer';
import { SqsError } from '../../sqs/errors.ts';
import { type TSchema, Type } from '../../sqs/shapes/schema.ts';
import { type DecodedRequest, maxMembers, type WireResponse } from './codec.ts';
import { toQueryJson } from './query-json.ts';
import { parameterTree, readQueryShape } from './query-shape.ts';
import { toXmlNode, xmlDocument } from './xml-shape.ts';

/**
 * The AWS Query protocol. Requests are form parameters, and answers are XML, or JSON if the client accepts it. Older
 * SDKs and hand-written clients speak it.
 */

export type QueryFormat = 'xml' | 'json';

export function queryFormat(accept: string | undefined): QueryFormat {
  return accept?.startsWith('application/json') ? 'json' : 'xml';
}

function xml(status: number, body: string): WireResponse {
  return { status, headers: { 'content-type': 'text/xml' }, body };
}

function json(status: number, body: unknown): WireResponse {
  return {
    status,
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  };
}

function hasResult(shape: TSchema): boolean {
  return (
    (Type.IsObject(shape) && Object.keys(shape.properties).length > 0) || 'hasEmptyResult' in shape
  );
}

/**
 * Returns the parameters of a query string or a form.
 *
 * @throws {SqsError} MalformedInput for more than any valid request has
 */
export function readParameters(text: string): URLSearchParams {
  let end = -1;
  for (let count = 0; count < maxMembers; count += 1) {
    end = text.indexOf('&', end + 1);
    if (end === -1) {
      return parseForm(text);
    }
  }
  throw new SqsError('MalformedInput', `A request can have at most ${maxMembers} parameters.`);
}

/** Beside a stray `%` or an invalid escape, `URLSearchParams` keeps only the low byte of an unescaped character. */
function parseForm(text: string): URLSearchParams {
  // Comparing the lengths is much cheaper than searching a correctly encoded form.
  if (Buffer.byteLength(text) === text.length || !text.includes('%')) {
    return new URLSearchParams(text);
  }
  const parameters = new URLSearchParams();
  const pairs = text.replace(/^\?/, '').split('&');
  for (const pair of pairs.filter((each) => each !== '')) {
    const end = `${pair}=`.indexOf('=');
    parameters.append(decodeField(pair.slice(0, end)), decodeField(pair.slice(end + 1)));
  }
  return parameters;
}

const [percent, plus, space] = [0x25, 0x2b, 0x20];
/** The value of each byte as a hexadecimal digit, or NaN. */
const hexDigits = Array.from({ length: 256 }, (_, byte) =>
  Number.parseInt(String.fromCharCode(byte), 16),
);

/** Decodes in place, because a regular expression would take seconds for millions of matches. */
function decodeField(field: string): string {
  const bytes = Buffer.from(field);
  const digitAt = (index: number): number => hexDigits[bytes[index] ?? 0] ?? Number.NaN;
  let length = 0;
  for (let index = 0; index < bytes.length; index += 1, length += 1) {
    const byte = bytes[index] ?? 0;
    const escaped = byte === percent ? digitAt(index + 1) * 16 + digitAt(index + 2) : Number.NaN;
    if (Number.isNaN(escaped)) {
      bytes[length] = byte === plus ? space : byte;
    } else {
      bytes[length] = escaped;
      index += 2;
    }
  }
  return bytes.toString('utf8', 0, length);
}

const sendingAction = /^(?:SendMessage|Publish)(?:Batch)?$/;
const nonAsciiEscapes = /(?:%[89a-f][0-9a-f])+/gi;

/**
 * Refuses a message that {@link readParameters} has altered by replacing invalid bytes with U+FFFD. That character is
 * legal too, so only the original query string and form can tell.
 *
 * @throws {SqsError} MalformedInput
 */
export function requireUtf8Messages(
  parameters: ReadonlyMap<string, string>,
  originals: () => Buffer[],
): void {
  if (
    sendingAction.test(parameters.get('Action') ?? '') &&
    [...parameters.values()].some((value) => value.includes('\u{FFFD}')) &&
    !originals().every(isUtf8Form)
  ) {
    throw new SqsError('MalformedInput', 'The request parameters are not valid UTF-8.');
  }
}

function isUtf8Form(form: Buffer): boolean {
  for (const [escapes] of form.toString('latin1').matchAll(nonAsciiEscapes)) {
    if (!isUtf8(Buffer.from(escapes.replaceAll('%', ''), 'hex'))) {
      return false;
    }
  }
  return isUtf8(form);
}

/** Returns the request, or undefined when it names no action. */
export function decodeQueryRequest(
  parameters: ReadonlyMap<string, string>,
  format: QueryFormat,
  requestId: string,
  namespace?: string,
): DecodedRequest | undefined {
  const action = parameters.get('Action');
  if (!action) {
    return undefined;
  }
  return {
    action,
    isAllowedAnywhere: false,
    readInput: (shape) => readQueryShape(shape, parameterTree(parameters)),
    writeOutput(name, shape, output) {
      const metadata = { ResponseMetadata: { RequestId: requestId } };
      if (format === 'json') {
        // AWS's published responses to this action have nulls, and clients such as aioaws require them.
        const writesNulls = name === 'ReceiveMessage';
        const result = hasResult(shape)
          ? { [`${name}Result`]: toQueryJson(shape, output, writesNulls) }
          : {};
        return json(200, { [`${name}Response`]: { ...result, ...metadata } });
      }
      const result = hasResult(shape) ? { [`${name}Result`]: toXmlNode(shape, output) } : {};
      return xml(200, xmlDocument(`${name}Response`, { ...result, ...metadata }, namespace));
    },
  };
}

export function writeQueryError(
  error: SqsError,
  format: QueryFormat,
  requestId: string,
  namespace?: string,
): WireResponse {
  const details = {
    Type: error.isSenderFault ? 'Sender' : 'Receiver',
    Code: error.queryCode,
    Message: error.queryMessage,
  };
  return format === 'json'
    ? json(error.queryStatus, { Error: { ...details, Detail: null }, RequestId: requestId })
    : xml(
        error.queryStatus,
        xmlDocument(
          'ErrorResponse', // Only SQS has the Detail element.
          { Error: namespace ? details : { ...details, Detail: '' }, RequestId: requestId },
          namespace,
        ),
      );
}

/** Returns AWS's answer to a request of this protocol without an action. It is the same in both formats. */
export function unknownOperation(): WireResponse {
  return xml(404, '<UnknownOperationException/>');
}
