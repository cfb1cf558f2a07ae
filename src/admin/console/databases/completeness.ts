import type { FastifyInstance, FastifyRequest } from 'fastify';
import Type, { type Static, type TObject } from 'typebox';

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Makes the route's response say which databases it lacks. */
    readsAllDatabases?: boolean;
  }
}

const completeness = Type.Object({
  isComplete: Type.Boolean({ description: 'False if a database or node could not be read.' }),
  unavailableDatabases: Type.Optional(
    Type.Array(Type.String(), { description: 'Their names. Absent if there are none.' }),
  ),
});

export type Completeness = Static<typeof completeness>;

/**
 * Adds the members of {@link Completeness} to the shapes and responses of the routes that read all databases. A route
 * that has further reasons to be incomplete sets `isComplete` itself.
 */
export function reportCompleteness(
  app: FastifyInstance,
  findMissing: (request: FastifyRequest) => string[],
): void {
  app.addHook('onRoute', ({ config, schema }) => {
    if (config?.readsAllDatabases && schema) {
      const response = schema.response as { 200: TObject };
      const shape = Type.Object({ ...response[200].properties, ...completeness.properties });
      schema.response = { ...response, 200: shape };
    }
  });
  app.addHook('preSerialization', async (request, reply, payload: object) => {
    if (!request.routeOptions.config.readsAllDatabases || reply.statusCode !== 200) {
      return payload;
    }
    const missing = findMissing(request);
    return missing.length === 0
      ? { isComplete: true, ...payload }
      : { isComplete: false, ...payload, unavailableDatabases: missing };
  });
}
