import { Injectable, Module } from '@nestjs/common';
import { sql } from 'drizzle-orm';
import { fromDrizzle, Trunkline } from 'trunkline-library';
import { z } from 'zod';
import { Database } from './database';

export const fileName = z.string().regex(/^\w[\w.-]{0,99}$/);

const deadlines = { handlerTimeoutMs: 60_000, finishWithin: '15m' };

/** The jobs without their handlers. TypeScript infers the type of each from the constructor. */
@Injectable()
export class Jobs {
  readonly thumbnail;
  readonly notify;

  constructor({ db }: Database) {
    const trunkline = new Trunkline(fromDrizzle(db, sql));
    this.thumbnail = trunkline.declareJob('thumbnail', {
      ...deadlines,
      schema: z.object({ file: fileName }),
      attempts: 3,
      hasOnFailed: true,
    });
    this.notify = trunkline.declareJob<string>('notify', deadlines);
  }
}

@Module({ providers: [Database, Jobs], exports: [Database, Jobs] })
export class JobsModule {}
