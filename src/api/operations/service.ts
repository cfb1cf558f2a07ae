import type { SqsError } from '../../sqs/errors.ts';
import type { Operation } from './operation.ts';

/** Another AWS API that shares the SQS endpoint. It uses the Query protocol and never accepts anonymous requests. */
export interface Service {
  /** As in the credential scope of a signature. */
  name: string;
  /** The `Version` parameter of its requests. */
  version: string;
  xmlNamespace: string;
  operations: ReadonlyMap<string, Operation>;
  /** A sentence that tells the caller of any other action what is supported. */
  scope: string;
  /** Gives an error from the shared layers the code and status that it has in this service. */
  translateError?(error: SqsError): SqsError;
}
