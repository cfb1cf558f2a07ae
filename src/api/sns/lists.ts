import type { Page, Subscription } from '../../postgres/topics/topic-store.ts';
import { type Static, structure, text, wrappedList } from '../../sqs/shapes/schema.ts';
import { defineAction, requireAuthorizedTopic, type SnsAction, type SnsContext } from './action.ts';
import { subscriptionIdForm, topicArn } from './arns.ts';
import { invalidParameter } from './errors.ts';

const pageSize = 100;

const subscriptionList = structure({
  Subscriptions: wrappedList(
    structure({
      SubscriptionArn: text(),
      Owner: text(),
      Protocol: text(),
      Endpoint: text(),
      TopicArn: text(),
    }),
  ),
  NextToken: text(),
});

export const listActions: SnsAction[] = [
  defineAction('ListTopics', {
    input: structure({ NextToken: text() }),
    output: structure({ Topics: wrappedList(structure({ TopicArn: text() })), NextToken: text() }),
    async run(context, { NextToken }) {
      const accountId = requireAuthorizedAccount(context);
      const names = await context.topics.listNames(accountId, readToken(NextToken, /^[\w.-]+$/));
      return {
        Topics: names
          .slice(0, pageSize)
          .map((name) => ({ TopicArn: topicArn({ accountId, name }, context.region) })),
        ...nextToken(names),
      };
    },
  }),

  defineAction('ListSubscriptions', {
    input: structure({ NextToken: text() }),
    output: subscriptionList,
    async run(context, { NextToken }) {
      const accountId = requireAuthorizedAccount(context);
      const page = readToken(NextToken, subscriptionIdForm);
      return toSubscriptionList(await context.topics.listSubscriptions(accountId, page));
    },
  }),

  defineAction('ListSubscriptionsByTopic', {
    input: structure({ TopicArn: text(), NextToken: text() }),
    output: subscriptionList,
    async run(context, { TopicArn, NextToken }) {
      const topic = await requireAuthorizedTopic(context, TopicArn);
      const page = readToken(NextToken, subscriptionIdForm);
      return toSubscriptionList(await topic.store.listSubscriptions(topic, page));
    },
  }),
];

function requireAuthorizedAccount({ request: { access }, permission }: SnsContext): string {
  access.require(permission, { accountId: access.accountId, name: '' });
  return access.accountId;
}

function toSubscriptionList(found: readonly Subscription[]): Static<typeof subscriptionList> {
  return {
    Subscriptions: found.slice(0, pageSize).map(({ attributes }) => attributes),
    ...nextToken(found.map(({ id }) => id)),
  };
}

/** A token is the previous page's last key. One extra item shows whether there is another page. */
function readToken(token: string | undefined, keyForm: RegExp): Page {
  const after = token ? Buffer.from(token, 'base64').toString() : undefined;
  if (after !== undefined && !keyForm.test(after)) {
    throw invalidParameter('NextToken');
  }
  return { after, limit: pageSize + 1 };
}

function nextToken(keys: readonly string[]): { NextToken?: string } {
  const last = keys.length > pageSize ? keys[pageSize - 1] : undefined;
  return last === undefined ? {} : { NextToken: Buffer.from(last).toString('base64') };
}
