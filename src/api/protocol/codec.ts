import type { SqsError } from '../../sqs/errors.ts';
import type { Static, TSchema } from '../../sqs/shapes/schema.ts';

/**
 * How many items a list or a map may have, and how many parameters a form. No valid request has nearly as many. To read
 * hundreds of thousands would delay all other requests by seconds.
 */
export const maxMembers = 10_000;

export interface WireResponse {
  status: number;
  headers: Record<string, string>;
  body: string;
}

/** The protocol that a request speaks, and in which it is answered. */
export interface Protocol {
  /**
   * Returns the request, or undefined when it names no action.
   *
   * @throws {SqsError} InvalidAction, MalformedInput
   */
  decode(): DecodedRequest | undefined;
  writeError(error: SqsError): WireResponse;
}

export interface DecodedRequest {
  action: string;
  /** Whether the protocol accepts every action on every path, also on the path of a queue. */
  isAllowedAnywhere: boolean;
  readInput<Shape extends TSchema>(shape: Shape): Static<Shape>;
  writeOutput(action: string, shape: TSchema, output: unknown): WireResponse;
}
