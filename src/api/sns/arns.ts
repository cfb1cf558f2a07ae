import type { TopicAddress } from '../../postgres/topics/topic-store.ts';
import { inAwsPartition } from '../../sqs/queue-address.ts';
import { invalidParameter } from './errors.ts';

export interface RegionSettings {
  region: string;
  /** Otherwise ARNs of any region are accepted, as for queues. */
  isRegionExplicit: boolean;
}

export const subscriptionIdForm = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

export function topicArn({ accountId, name }: TopicAddress, region: string): string {
  return `arn:aws:sns:${region}:${accountId}:${name}`;
}

export function parseTopicArn(
  arn: string | undefined,
  parameter: string,
  settings: RegionSettings,
): TopicAddress {
  const { address, id } = parseArn(arn, parameter, settings);
  if (id !== undefined) {
    throw invalidParameter(parameter, 'This is not the ARN of a topic.');
  }
  return address;
}

export function parseSubscriptionArn(
  arn: string | undefined,
  settings: RegionSettings,
): { address: TopicAddress; id: string } {
  const { address, id = '' } = parseArn(arn, 'SubscriptionArn', settings);
  if (!subscriptionIdForm.test(id)) {
    throw invalidParameter('SubscriptionId');
  }
  return { address, id };
}

function parseArn(
  arn: string | undefined,
  parameter: string,
  settings: RegionSettings,
): { address: TopicAddress; id: string | undefined } {
  if (arn === undefined) {
    throw invalidParameter(parameter, 'no value for required parameter');
  }
  const { length } = arn.split(':', 6);
  if (length < 6) {
    throw invalidParameter(parameter, `An ARN must have at least 6 elements, not ${length}`);
  }
  const [, region, accountId, name, id] =
    /^arn:aws:sns:([^:]+):(\d{12}):([\w.-]{1,256})(?::(.*))?$/.exec(inAwsPartition(arn)) ?? [];
  if (accountId === undefined || name === undefined) {
    throw invalidParameter(parameter, 'A topic ARN has the form arn:aws:sns:REGION:ACCOUNT:NAME.');
  }
  if (settings.isRegionExplicit && region !== settings.region) {
    throw invalidParameter(
      parameter,
      `The server's region is ${settings.region} (TRUNKLINE_REGION).`,
    );
  }
  return { address: { accountId, name }, id };
}
