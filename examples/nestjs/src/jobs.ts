import { Injectable, Module } from '@nestjs/common';
import { sql } from 'drizzle-orm';
import { fromDrizzle, Trunkline } from 'trunkline-library';
import { z } from 'zod';
import { Database } from './database';

const fileName = z.string().regex(/^\w[\w.-]{0,99}$/);
export const fileList = z.object({ files: z.array(fileName).min(1).max(100) });

const deadlines = { handlerTimeoutMs: 60_000, finishWithin: '15m' };

/** The jobs without their handlers. TypeScript infers the type of each from the constructor. */
@Injectable()
export class Jobs {
  readonly thumbnail;
  readonly notify;
  readonly zip;

  constructor({ db }: Database) {
    const trunkline = new Trunkline(fromDrizzle(db, sql));
    this.thumbnail = trunkline.declareJob('thumbnail', {
      ...deadlines,
      schema: z.object({ file: fileName }),
      attempts: 3,
      hasOnFailed: true,
    });
    this.notify = trunkline.declareJob<string>('notify', deadlines);
    this.zip = trunkline.declareJob('zip', {
      ...deadlines,
      schema: z.array(fileName),
      result: z.object({ path: z.string() }),
      progress: z.number(),
    });
  }
}

@Module({ providers: [Database, Jobs], exports: [Database, Jobs] })
export class JobsModule {}
