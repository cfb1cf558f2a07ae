import type { FastifyInstance, FastifySerializerCompiler } from 'fastify';

/**
 * Makes the routes that follow compile each response's serializer when it is first needed. Compiling them all would
 * take most of the console's start. An earlier route must have a response schema, or Fastify sets up no compiler.
 */
export function compileSerializersOnUse(app: FastifyInstance): void {
  const compileOnUse: FastifySerializerCompiler<unknown> = (response) => {
    let serialize: ((data: unknown) => string) | undefined;
    return (data) => {
      serialize ??= (app.serializerCompiler as FastifySerializerCompiler<unknown>)(response);
      return serialize(data);
    };
  };
  app.addHook('onRoute', (route) => {
    route.serializerCompiler ??= compileOnUse;
  });
}
