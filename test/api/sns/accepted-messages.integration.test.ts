import { randomUUID } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { fromStoredAttributes } from '../../../src/core/messages/message-attributes.ts';
import { useDatabase } from '../../support/database.ts';
import { useServer } from '../../support/server.ts';
import { onlyItem } from '../../support/values.ts';
import { openClients } from './clients.ts';

const database = useDatabase();
const server = useServer(database);
const trunkline = new Trunkline(database.pool);

interface Members {
  subject?: string;
  structure?: string;
  attributes?: Record<string, string>;
}

const typed = (attributes: Record<string, string> = {}) =>
  Object.fromEntries(
    Object.entries(attributes).map(([name, StringValue]) => [
      name,
      { DataType: 'String', StringValue },
    ]),
  );

const publishers: Record<
  string,
  (topicName: string, message: string, members: Members) => Promise<unknown>
> = {
  HTTP: (topicName, Message, { subject, structure, attributes }) =>
    openClients(server.url).sns.publish({
      TopicArn: `arn:aws:sns:us-east-1:000000000000:${topicName}`,
      Message,
      Subject: subject,
      MessageStructure: structure,
      MessageAttributes: typed(attributes),
    }),
  SQL: (topicName, message, { subject, structure, attributes }) =>
    database.pool.query(
      'select trunkline.publish($1, $2::text, $3, $4::jsonb, message_structure => $5)',
      [topicName, message, subject, typed(attributes), structure],
    ),
  'the library': (topicName, message, { subject, structure, attributes }) =>
    trunkline.publish({
      topicName,
      message,
      subject,
      messageStructure: structure,
      messageAttributes: fromStoredAttributes(typed(attributes)),
    }),
};

describe.each(Object.entries(publishers))('publishing through %s', (name, publish) => {
  /** Returns what a raw subscription and one with envelopes receive. */
  async function deliver(message: string, members: Members, filter: Record<string, string> = {}) {
    const { createTopic, createQueue, subscribe } = openClients(server.url);
    const topicName = randomUUID();
    const [topic, raw, wrapped] = await Promise.all([
      createTopic(topicName),
      createQueue(),
      createQueue(),
    ]);
    await subscribe(topic, raw.arn, filter);
    await subscribe(topic, wrapped.arn, { RawMessageDelivery: 'false' });
    await publish(topicName, message, members);
    return {
      raw: onlyItem(await raw.receive()),
      envelope: JSON.parse(String(await wrapped.bodies())),
    };
  }

  it('accepts a subject of 100 characters, but not 101', async () => {
    const subject = 'é'.repeat(100);
    expect((await deliver('x', { subject })).envelope.Subject).toBe(subject);
    await expect(deliver('x', { subject: `${subject}x` })).rejects.toThrow('Subject');
  });

  it.each(['string', ''])('treats the structure %j as plain text', async (structure) => {
    const message = '{"default": "inner"}';
    const { raw, envelope } = await deliver(message, { structure, attributes: { a: '1' } });
    expect(raw).toMatchObject({ Body: message, MessageAttributes: typed({ a: '1' }) });
    expect(envelope).toMatchObject({ Message: message, MessageAttributes: { a: { Value: '1' } } });
  });

  it('sends no attributes with the structure json', async () => {
    const members = { structure: 'json', attributes: { a: '1' } };
    const { envelope } = await deliver('{"default": "inner"}', members);
    expect([envelope.Message, envelope.MessageAttributes]).toEqual(['inner', undefined]);
  });

  it.each([0, 10])("accepts SNS's own attributes beside %i others", async (count) => {
    const others = Object.fromEntries(Array.from({ length: count }, (_, n) => [`a${n}`, 'x']));
    const attributes = {
      ...others,
      'AWS.SNS.SMS.SMSType': 'Transactional',
      'AWS.MM.SMS.OriginationNumber': '+15550100',
    };
    const FilterPolicy = '{"AWS.SNS.SMS.SMSType": ["Transactional"]}';
    const { raw, envelope } = await deliver('x', { attributes }, { FilterPolicy });
    expect(Object.keys(envelope.MessageAttributes).sort()).toEqual(Object.keys(attributes).sort());
    // A queue would reject these names if the consumer sent the message on.
    expect(raw.MessageAttributes ?? {}).toEqual(typed(others));
  });

  it('delivers a priority that is a String as it was sent', async () => {
    const attributes = { 'Trunkline.Priority': '2' };
    const { raw } = await deliver('x', { attributes });
    expect(raw.MessageAttributes).toEqual(typed(attributes));
  });

  it('rejects an invalid priority', async () => {
    const delivery = deliver('x', { attributes: { 'Trunkline.Priority': 'high' } });
    await expect(delivery).rejects.toThrow('0, 1 or 2');
    if (name === 'HTTP') {
      await expect(delivery).rejects.toMatchObject({ name: 'InvalidParameterValueException' });
    }
  });

  it('rejects other reserved attribute names', async () => {
    await expect(deliver('x', { attributes: { 'AWS.Mine': 'x' } })).rejects.toThrow('reserved');
  });

  it('gives envelopes a certificate URL that the .NET SDK parses, and no signature', async () => {
    const { envelope } = await deliver('x', {});
    expect(envelope.SigningCertURL).toMatch(
      /^https:\/\/sns\.us-east-1\.amazonaws\.com\/[\w-]*unsigned\.pem$/,
    );
    expect(envelope.Signature).toBe('UNSIGNED');
  });
});
