import type { TagChange } from '../../access/policy/model.ts';
import { emptyResult, type Static, structure, text, wrappedList } from '../../sqs/shapes/schema.ts';
import { defineAction, requireAuthorizedTopic, type SnsAction } from './action.ts';
import { invalidParameter } from './errors.ts';

export const tagList = wrappedList(structure({ Key: text(), Value: text() }));

export function readTags(list: Static<typeof tagList>): Required<TagChange> {
  const tags = Object.fromEntries(list.map(({ Key = '', Value = '' }) => [Key, Value]));
  const keys = Object.keys(tags);
  if (keys.length < list.length) {
    throw invalidParameter('Duplicated keys are not allowed.');
  }
  return { keys, tags };
}

const parameter = 'ResourceArn';

export const tagActions: SnsAction[] = [
  defineAction('TagResource', {
    input: structure({ ResourceArn: text(), Tags: tagList }),
    output: emptyResult(),
    isAudited: true,
    async run(context, { ResourceArn, Tags = [] }) {
      const tagChange = readTags(Tags);
      const topic = await requireAuthorizedTopic(context, ResourceArn, { parameter, tagChange });
      await topic.store.tagTopic(topic, tagChange.tags);
      return {};
    },
  }),

  defineAction('UntagResource', {
    input: structure({ ResourceArn: text(), TagKeys: wrappedList(text()) }),
    output: emptyResult(),
    isAudited: true,
    async run(context, { ResourceArn, TagKeys = [] }) {
      const tagChange = { keys: TagKeys };
      const topic = await requireAuthorizedTopic(context, ResourceArn, { parameter, tagChange });
      await topic.store.untagTopic(topic, TagKeys);
      return {};
    },
  }),

  defineAction('ListTagsForResource', {
    input: structure({ ResourceArn: text() }),
    output: structure({ Tags: tagList }),
    async run(context, { ResourceArn }) {
      const { tags } = await requireAuthorizedTopic(context, ResourceArn, { parameter });
      return { Tags: Object.entries(tags).map(([Key, Value]) => ({ Key, Value })) };
    },
  }),
];
