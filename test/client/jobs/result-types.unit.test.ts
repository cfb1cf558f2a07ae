import pg from 'pg';
import { expect, expectTypeOf, test } from 'vitest';
import { z } from 'zod';
import {
  type Job,
  type JobDefinition,
  type JobStatus,
  Trunkline,
} from '../../../src/client/index.ts';

const trunkline = new Trunkline(new pg.Pool());
const schema = z.object({ id: z.number() });
const result = z.object({ url: z.string(), at: z.iso.datetime().transform((at) => new Date(at)) });
const at = '2026-01-01T00:00:00Z';

test("a handler returns the schema's input, and readers get its output", () => {
  const declared = trunkline.declareJob('export', { schema, result, progress: z.number() });
  const bound = declared.withHandler({
    async transactionalHandler({ value }, transaction, { progress }) {
      await transaction.query('select 1');
      progress(value.id);
      // @ts-expect-error: it is a number
      progress('half');
      return { url: 'a', at };
    },
  });
  expectTypeOf(declared.wait).returns.resolves.toEqualTypeOf<{ url: string; at: Date }>();
  expectTypeOf(bound.status).returns.resolves.toEqualTypeOf<
    JobStatus<z.output<typeof result>, number>
  >();
  expectTypeOf(declared).toExtend<Job<{ id: number }, { id: number }>>();
  [
    declared,
    trunkline.declareJob('plain'),
    trunkline.declareJob<number>('hooked', { hasOnFailed: true }),
  ] satisfies Job[];
  // @ts-expect-error: it returns nothing
  declared.withHandler({ async handler() {} });
  // @ts-expect-error: the wrong result
  declared.withHandler({ handler: () => ({ url: 1, at }) });
  const plain = trunkline.declareJob('plain', { schema });
  // @ts-expect-error: it has no progress
  plain.withHandler({ handler: (_, { progress }) => progress(1) });
  declared satisfies JobDefinition<{ id: number }>;
});

test('literals keep their types', () => {
  const outcome = z.object({ kind: z.enum(['sent', 'skipped']) });
  const job = trunkline.declareJob('a', { result: outcome, hasOnFailed: true });
  job.withHandler({ handler: async () => ({ kind: 'sent' }), onFailed() {} });
  expectTypeOf(job.wait).returns.resolves.toEqualTypeOf<z.output<typeof outcome>>();
  trunkline
    .declareJob('b', { result: outcome.shape.kind })
    .withHandler({ handler: async () => 'sent' as const });
});

test('a type argument leaves the result unknown', () => {
  const job = trunkline.declareJob<number>('a', { result, progress: z.number() });
  job.withHandler({ handler: ({ value }, { progress }) => progress(value) });
  expectTypeOf(job.wait).returns.resolves.toBeUnknown();
});

test('mistakes name what to change', () => {
  // @ts-expect-error: only declareJob takes it
  expect(() => trunkline.defineJob('a', { result, handler() {} })).toThrow('Only declareJob');
  // @ts-expect-error: it is no schema
  expect(() => trunkline.declareJob('a', { result: true })).toThrow(
    'result must be a Standard Schema',
  );
  expect(() => trunkline.declareJob('a', { result, archiveRetentionSeconds: 0 })).toThrow(
    'cannot be 0',
  );
});
