import { structure, text, wrappedList, wrappedMap } from '../../sqs/shapes/schema.ts';
import {
  defineAction,
  findAuthorizedTopic,
  noOutput,
  requireAuthorizedTopic,
  type SnsAction,
} from './action.ts';
import { topicArn } from './arns.ts';
import { invalidParameter, requireMember } from './errors.ts';
import { readTags, tagList } from './tags.ts';

export const topicActions: SnsAction[] = [
  defineAction('CreateTopic', {
    input: structure({
      Name: text(),
      Attributes: wrappedMap(text()),
      Tags: tagList,
      DataProtectionPolicy: text(),
    }),
    output: structure({ TopicArn: text() }),
    isAudited: true,
    async run(
      { request, topics, region, permission },
      { Name = '', Attributes = {}, Tags = [], DataProtectionPolicy },
    ) {
      const address = { accountId: request.access.accountId, name: Name };
      const tagChange = readTags(Tags);
      const { tags } = tagChange;
      request.access.require(permission, { ...address, tags }, tagChange);
      if (Tags.length > 0) {
        request.access.require('sns:TagResource', { ...address, tags }, tagChange);
      }
      if (DataProtectionPolicy) {
        throw invalidParameter(
          'DataProtectionPolicy',
          'Trunkline does not support data protection.',
        );
      }
      await topics.create(address, Attributes, tags);
      request.topicName = Name;
      return { TopicArn: topicArn(address, region) };
    },
  }),

  defineAction('DeleteTopic', {
    input: structure({ TopicArn: text() }),
    output: noOutput,
    isAudited: true,
    async run(context, { TopicArn }) {
      const topic = await findAuthorizedTopic(context, TopicArn);
      await topic?.store.deleteTopic(topic);
      return {};
    },
  }),

  defineAction('GetTopicAttributes', {
    input: structure({ TopicArn: text() }),
    output: structure({ Attributes: wrappedMap(text()) }),
    async run(context, { TopicArn }) {
      const topic = await requireAuthorizedTopic(context, TopicArn);
      return { Attributes: await topic.store.describeTopic(topic) };
    },
  }),

  defineAction('SetTopicAttributes', {
    input: structure({ TopicArn: text(), AttributeName: text(), AttributeValue: text() }),
    output: noOutput,
    isAudited: true,
    async run(context, { TopicArn, AttributeName = '', AttributeValue = '' }) {
      const topic = await requireAuthorizedTopic(context, TopicArn);
      await topic.store.setTopicAttributes(topic, { [AttributeName]: AttributeValue });
      return {};
    },
  }),

  defineAction('AddPermission', {
    input: structure({
      TopicArn: text(),
      Label: text(),
      AWSAccountId: wrappedList(text()),
      ActionName: wrappedList(text()),
    }),
    output: noOutput,
    isAudited: true,
    async run(context, { TopicArn, Label, AWSAccountId = [], ActionName = [] }) {
      const topic = await requireAuthorizedTopic(context, TopicArn);
      await topic.store.addPermission(
        topic,
        requireMember(Label, 'label'),
        AWSAccountId,
        ActionName,
      );
      return {};
    },
  }),

  defineAction('RemovePermission', {
    input: structure({ TopicArn: text(), Label: text() }),
    output: noOutput,
    isAudited: true,
    async run(context, { TopicArn, Label }) {
      const topic = await requireAuthorizedTopic(context, TopicArn);
      await topic.store.removePermission(topic, requireMember(Label, 'label'));
      return {};
    },
  }),
];
