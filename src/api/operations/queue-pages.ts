import { invalidParameter, SqsError } from '../../sqs/errors.ts';
import { limits } from '../../sqs/limits.ts';
import { queueUrl } from '../../sqs/queue-address.ts';
import type { RequestContext } from './operation.ts';

/** A page token is the last name of the page before, in base64 as on AWS. */
function encodeToken(name: string): string {
  return Buffer.from(name).toString('base64');
}

function decodeToken(token: string): string {
  const name = Buffer.from(token, 'base64').toString();
  if (token === '' || encodeToken(name) !== token) {
    throw new SqsError('InvalidParameterValue', 'Invalid or expired next token.');
  }
  return name;
}

/**
 * Returns a page of the URLs of an account's queues.
 *
 * @param listNames returns names in order, those after `after` if it is given
 */
export async function pageOfQueues(
  context: RequestContext,
  accountId: string,
  { NextToken, MaxResults }: { NextToken?: string; MaxResults?: number },
  listNames: (page: { after: string | undefined; limit: number }) => Promise<string[]>,
): Promise<{ urls?: string[]; NextToken?: string }> {
  const pageSize = MaxResults ?? limits.listedQueues;
  if (pageSize < 1 || pageSize > limits.listedQueues) {
    throw invalidParameter(
      pageSize,
      'MaxResults',
      `MaxResults must be an integer between 1 and ${limits.listedQueues}.`,
    );
  }
  const names = await listNames({
    after: NextToken === undefined ? undefined : decodeToken(NextToken),
    limit: pageSize + 1,
  });
  const page = names.slice(0, pageSize);
  const last = page.at(-1);
  if (last === undefined) {
    return {};
  }
  // Without MaxResults AWS returns at most a thousand queues and no token.
  const hasMore = MaxResults !== undefined && names.length > pageSize;
  return {
    urls: page.map((name) => queueUrl(context.baseUrl(), { accountId, name })),
    ...(hasMore && { NextToken: encodeToken(last) }),
  };
}
