import Type from 'typebox';
import { topicArn } from '../../api/sns/arns.ts';
import { fromDatabaseError, SnsError } from '../../api/sns/errors.ts';
import { Topics } from '../../engine/topics/topics.ts';
import { allowedOnTopic } from '../console/access/allowed-actions.ts';
import { type ConsoleApp, type ConsoleRouteOptions, isAllowed } from '../console/console-app.ts';
import { withBacklogs } from './backlogs.ts';
import { listTopics, readTopicDetails } from './reports.ts';
import {
  type FilterResult,
  filterResult,
  filterTest,
  storable,
  type TopicList,
  type TopicPage,
  topicList,
  topicPage,
} from './shapes.ts';

const limit = Type.Integer({ minimum: 1, maximum: 10_000, default: 200 });

export function addTopicRoutes(app: ConsoleApp, { database, accessOf }: ConsoleRouteOptions): void {
  app.get(
    '/topics',
    {
      config: { readsAllDatabases: true },
      schema: {
        summary: 'Topics, with their numbers of subscriptions and failed deliveries',
        querystring: Type.Object({
          prefix: Type.String({ pattern: storable, default: '' }),
          offset: Type.Integer({ minimum: 0, maximum: 1_000_000, default: 0 }),
          limit,
        }),
        response: { 200: topicList },
      },
    },
    async (request): Promise<TopicList> => {
      const { engine } = await database();
      const access = accessOf(request);
      const { prefix, offset } = request.query;
      const end = offset + request.query.limit;
      const topics = await listTopics(
        engine.databases,
        { accountId: access.accountId, prefix, limit: end + 1 },
        access.user && ((topic) => isAllowed(access, 'sns:GetTopicAttributes', topic)),
      );
      return { topics: topics.slice(offset, end), hasMore: topics.length > end };
    },
  );

  // The name is in the query because it can exceed the router's limit for path parameters.
  app.get(
    '/topics/details',
    {
      config: { readsAllDatabases: true },
      schema: {
        summary: "A topic's ARN, subscriptions with their backlogs, and latest failed deliveries",
        querystring: Type.Object({ name: Type.String({ pattern: '^[\\w.-]{1,256}$' }), limit }),
        response: { 200: topicPage },
      },
    },
    async (request): Promise<TopicPage> => {
      const { engine } = await database();
      const access = accessOf(request);
      const address = { accountId: access.accountId, name: request.query.name };
      const topic = await new Topics(engine.databases).find(address);
      access.require('sns:ListSubscriptionsByTopic', topic ?? address);
      access.require('sns:GetSubscriptionAttributes', { ...address, tags: topic?.tags });
      if (topic === undefined) {
        throw new SnsError('NotFound', `The topic ${address.name} does not exist.`);
      }
      const { subscriptions, ...failures } = await readTopicDetails(topic, request.query.limit);
      return {
        topicArn: topicArn(topic, engine.region),
        isFifo: topic.isFifo,
        subscriptions: await withBacklogs(engine.databases, access, subscriptions),
        ...failures,
        allowedActions: allowedOnTopic(access, topic),
      };
    },
  );

  app.post(
    '/topics/test-filter',
    {
      config: { changesNothing: true },
      schema: {
        summary: 'Whether a filter policy matches a message. Nothing is published',
        body: filterTest,
        response: { 200: filterResult },
      },
    },
    async (request): Promise<FilterResult> => {
      const { engine } = await database();
      accessOf(request);
      const { filterPolicy, message, messageAttributes, filterPolicyScope } = request.body;
      const [row] = await engine.databases.main.statements
        .run<FilterResult>(
          'select trunkline.matches_filter_policy($1::text, $2, $3, $4) as matches',
          [filterPolicy, message, messageAttributes, filterPolicyScope],
        )
        .catch((error: unknown) => Promise.reject(fromDatabaseError(error)));
      return { matches: row?.matches === true };
    },
  );
}
