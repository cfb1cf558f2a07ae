import type { FastifyInstance } from 'fastify';

/**
 * Keeps the routes of a scope out of the application's OpenAPI document. They get no schema, because the application's
 * hooks and transforms may take any route that has one for their own.
 */
export function hideFromSwagger(scope: FastifyInstance): void {
  const swaggerTransform = ({ url }: { url: string }) => ({ url, schema: { hide: true } });
  scope.addHook('onRoute', (route) => {
    route.config = Object.assign({}, route.config, { swaggerTransform });
  });
}
