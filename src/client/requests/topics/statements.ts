const select = (call: string): string => `select to_json(trunkline.${call})::text as result`;

/** These follow the conventions of ../statements.ts. */
export const statements = {
  publish: `
select to_json(published)::text as result
from (
  select
    array_agg(message) as messages,
    array_agg(subject) as subjects,
    array_agg(attributes) as attributes,
    array_agg(group_id) as group_ids,
    array_agg(deduplication_id) as deduplication_ids,
    array_agg(trace_header) as trace_headers,
    array_agg(structure) as structures
  from json_to_recordset($2::text::json) as entry (
    message text, subject text, attributes jsonb, group_id text, deduplication_id text, trace_header text, structure text
  )
) as given
cross join lateral trunkline.publish_batch(
  $1::text, messages, subjects, attributes, group_ids, deduplication_ids, trace_headers, structures
) with ordinality as published
order by published.ordinality`,

  listSubscriptions: `
select json_build_object(
  'subscriptionArn', subscription_arn, 'queueName', queue_name, 'attributes', attributes
)::text as result
from trunkline.list_subscriptions($1::text)`,

  createTopic: select('create_topic($1::text, $2::text, $3::text)'),
  deleteTopic: select('delete_topic($1::text)'),
  listTopics: select('list_topics()'),
  getTopicAttributes: select('get_topic_attributes($1::text)'),
  setTopicAttributes: select('set_topic_attributes($1::text, $2::text)'),
  tagTopic: select('tag_topic($1::text, $2::text)'),
  untagTopic: select(
    'untag_topic($1::text, array(select json_array_elements_text($2::text::json)))',
  ),
  listTopicTags: select('list_topic_tags($1::text)'),
  subscribe: select('subscribe($1::text, $2::text, $3::text)'),
  unsubscribe: select('unsubscribe($1::text, $2::text)'),
  setSubscriptionAttributes: select('set_subscription_attributes($1::text, $2::text, $3::text)'),
  matchesFilterPolicy: select(
    'matches_filter_policy($1::text, $2::text, $3::text::jsonb, $4::text)',
  ),
};
