import { randomUUID } from 'node:crypto';
import { paginateListQueues } from '@aws-sdk/client-sqs';
import { CommandError } from '../command-error.ts';
import { accountOf, isAws } from './address.ts';
import { type Endpoint, isMissingQueue, unlessRefused } from './endpoint.ts';

/** Resolves queue names to URLs, and never to a queue outside the account that the user specified. */

function isInAccount({ accountId }: Endpoint, queueUrl: string): boolean {
  return accountId === undefined || accountId === (accountOf(queueUrl) ?? accountId);
}

function requireAccount(endpoint: Endpoint, queueUrl: string): string {
  if (!isInAccount(endpoint, queueUrl)) {
    throw new CommandError(
      `The URL specifies account ${endpoint.accountId}, but ${endpoint.url} uses account ${accountOf(queueUrl)} for these credentials. Correct the URL, or use a profile of that account.`,
    );
  }
  return queueUrl;
}

export async function listQueueUrls(endpoint: Endpoint): Promise<string[]> {
  // Without MaxResults there is no next page.
  const pages = paginateListQueues({ client: endpoint.sqs }, { MaxResults: 1_000 });
  const urls = await Array.fromAsync(pages, ({ QueueUrls }) => QueueUrls ?? []);
  return urls.flat().map((url) => requireAccount(endpoint, url));
}

/** Returns undefined if the queue does not exist. */
export async function findQueueUrl(endpoint: Endpoint, name: string): Promise<string | undefined> {
  try {
    const { QueueUrl = '' } = await endpoint.sqs.getQueueUrl({
      QueueName: name,
      QueueOwnerAWSAccountId: endpoint.accountId,
    });
    // A server may ignore the owner.
    return requireAccount(endpoint, QueueUrl);
  } catch (error) {
    if (isMissingQueue(error)) {
      return undefined;
    }
    throw error;
  }
}

export function describeMissingQueue({ url, accountId }: Endpoint, name: string): string {
  return `The queue ${name} does not exist${accountId ? ` in account ${accountId}` : ''} at ${url}.`;
}

/** Returns the URL of a queue, which it creates if necessary. */
export async function ensureQueue(endpoint: Endpoint, name: string): Promise<string> {
  const { sqs, accountId } = endpoint;
  const create = async (): Promise<string> => {
    const fifo = name.endsWith('.fifo') && { Attributes: { FifoQueue: 'true' } };
    return (await sqs.createQueue({ QueueName: name, ...fifo })).QueueUrl ?? '';
  };
  const existing = await unlessRefused(findQueueUrl(endpoint, name));
  if (existing !== undefined || accountId === undefined) {
    return existing ?? (await create());
  }
  // CreateQueue always uses the caller's account, which SQS reveals only in queue URLs.
  const listed = await unlessRefused(sqs.listQueues({ MaxResults: 1 }));
  const [other] = listed?.QueueUrls ?? [];
  if (other !== undefined) {
    requireAccount(endpoint, other);
  }
  const created = await create();
  if (!isInAccount(endpoint, created) && listed !== undefined && other === undefined) {
    // The account had no queues, so this one is known to be new.
    await unlessRefused(sqs.deleteQueue({ QueueUrl: created }));
  }
  return requireAccount(endpoint, created);
}

/** URLs alone cannot tell: a server may have several addresses, and two servers may return the same queue URL. */
export async function isSameQueue(
  from: Endpoint,
  sourceUrl: string,
  to: Endpoint,
  targetUrl: string,
): Promise<boolean> {
  const identity = (url: string): string => `${accountOf(url)}/${url.split('/').at(-1)}`;
  if (identity(sourceUrl) !== identity(targetUrl)) {
    return false;
  }
  if (isAws(from.url) && isAws(to.url)) {
    return from.region === to.region;
  }
  if (from.url === to.url && sourceUrl === targetUrl) {
    return true;
  }
  if ((await createdAt(from, sourceUrl)) !== (await createdAt(to, targetUrl))) {
    return false;
  }
  // Distinct queues can be created in the same second, or restored from the same backup.
  const [key, value] = ['trunkline-copy-probe', randomUUID()];
  await to.sqs.tagQueue({ QueueUrl: targetUrl, Tags: { [key]: value } }).catch((error: Error) => {
    throw new CommandError(
      `--from and --to may be the same queue, and tagging ${targetUrl} to find out failed: ${error.message}`,
    );
  });
  try {
    return (await from.sqs.listQueueTags({ QueueUrl: sourceUrl })).Tags?.[key] === value;
  } finally {
    await to.sqs.untagQueue({ QueueUrl: targetUrl, TagKeys: [key] });
  }
}

async function createdAt({ sqs }: Endpoint, QueueUrl: string): Promise<string | undefined> {
  const response = await unlessRefused(
    sqs.getQueueAttributes({ QueueUrl, AttributeNames: ['CreatedTimestamp'] }),
  );
  return response?.Attributes?.CreatedTimestamp;
}
