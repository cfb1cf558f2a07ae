import Type, { type Static } from 'typebox';

const queueEvent = Type.Object({
  occurredAt: Type.String({ format: 'date-time' }),
  queueName: Type.Union([Type.String(), Type.Null()]),
  action: Type.String({ description: 'The SQL function that makes such a change' }),
  actor: Type.String(),
  source: Type.String({ description: 'sql, http, console, cli or queues_file' }),
  loginRole: Type.String(),
  applicationName: Type.Union([Type.String(), Type.Null()]),
  details: Type.Record(Type.String(), Type.Unknown()),
  summary: Type.String({ description: 'The details as one line of text' }),
});
export type QueueEvent = Static<typeof queueEvent>;

export const eventList = Type.Object({ events: Type.Array(queueEvent), hasMore: Type.Boolean() });
export type EventList = Static<typeof eventList>;
