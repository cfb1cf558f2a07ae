import { integer, list, map, nonNullText, structure, text } from './schema.ts';

const queueAttributes = map('Attribute', text());
const tagNames = { key: 'Key', value: 'Value' };

export const createQueue = {
  input: structure({
    QueueName: text(),
    Attributes: queueAttributes,
    tags: map('Tag', text(), tagNames),
  }),
  output: structure({ QueueUrl: text() }),
};

export const deleteQueue = {
  input: structure({ QueueUrl: text() }),
  output: structure({}),
};

export const getQueueUrl = {
  input: structure({ QueueName: text(), QueueOwnerAWSAccountId: text() }),
  output: structure({ QueueUrl: text() }),
};

export const listQueues = {
  input: structure({ QueueNamePrefix: text(), NextToken: text(), MaxResults: integer() }),
  output: structure({ QueueUrls: list('QueueUrl', text()), NextToken: text() }),
};

export const listDeadLetterSourceQueues = {
  input: structure({ QueueUrl: text(), NextToken: text(), MaxResults: integer() }),
  output: structure({ queueUrls: list('QueueUrl', text()), NextToken: text() }),
};

export const getQueueAttributes = {
  input: structure({ QueueUrl: text(), AttributeNames: list('AttributeName', text()) }),
  output: structure({ Attributes: queueAttributes }),
};

export const setQueueAttributes = {
  input: structure({ QueueUrl: text(), Attributes: queueAttributes }),
  output: structure({}),
};

export const purgeQueue = {
  input: structure({ QueueUrl: text() }),
  output: structure({}),
};

export const tagQueue = {
  input: structure({
    QueueUrl: text(),
    Tags: map('Tag', nonNullText(), tagNames),
  }),
  output: structure({}),
};

export const untagQueue = {
  input: structure({ QueueUrl: text(), TagKeys: list('TagKey', text()) }),
  output: structure({}),
};

export const listQueueTags = {
  input: structure({ QueueUrl: text() }),
  output: structure({ Tags: map('Tag', text(), tagNames) }),
};

export const addPermission = {
  input: structure({
    QueueUrl: text(),
    Label: text(),
    AWSAccountIds: list('AWSAccountId', text()),
    Actions: list('ActionName', text()),
  }),
  output: structure({}),
};

export const removePermission = {
  input: structure({ QueueUrl: text(), Label: text() }),
  output: structure({}),
};
