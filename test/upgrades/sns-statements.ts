import { SNS } from '@aws-sdk/client-sns';
import { testKey } from '../support/clients.ts';

/** Makes a server run the statements behind the SNS API. */
export async function exerciseSns(endpoint: string): Promise<void> {
  const sns = new SNS({ endpoint, region: 'us-east-1', credentials: testKey });
  const { TopicArn } = await sns.createTopic({ Name: 'exercise-sns' });
  await sns.setTopicAttributes({ TopicArn, AttributeName: 'DisplayName' });
  await sns.getTopicAttributes({ TopicArn });
  await sns.tagResource({ ResourceArn: TopicArn, Tags: [{ Key: 'a', Value: '1' }] });
  await sns.untagResource({ ResourceArn: TopicArn, TagKeys: ['a'] });
  await sns.addPermission({
    TopicArn,
    Label: 'a',
    AWSAccountId: ['111122223333'],
    ActionName: ['Publish'],
  });
  await sns.removePermission({ TopicArn, Label: 'a' });
  await sns.publish({ TopicArn, Message: 'x' });
  const Endpoint = 'arn:aws:sqs:us-east-1:000000000000:exercise';
  const { SubscriptionArn } = await sns.subscribe({ TopicArn, Protocol: 'sqs', Endpoint });
  await sns.setSubscriptionAttributes({ SubscriptionArn, AttributeName: 'FilterPolicy' });
  await sns.listTopics({});
  await sns.listSubscriptions({});
  await sns.listSubscriptionsByTopic({ TopicArn });
  await sns.unsubscribe({ SubscriptionArn });
  await sns.deleteTopic({ TopicArn });
  sns.destroy();
}
