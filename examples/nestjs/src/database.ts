import { Injectable, type OnApplicationShutdown } from '@nestjs/common';
import { drizzle, type NodePgDatabase } from 'drizzle-orm/node-postgres';
import { pgTable, text, uuid } from 'drizzle-orm/pg-core';
import { Pool } from 'pg';

export const albums = pgTable('albums', {
  id: uuid().primaryKey().defaultRandom(),
  files: text().array().notNull(),
});

export const thumbnails = pgTable('thumbnails', {
  file: text().primaryKey(),
  path: text().notNull(),
});

export type Transaction = Parameters<Parameters<NodePgDatabase['transaction']>[0]>[0];

@Injectable()
export class Database implements OnApplicationShutdown {
  private readonly pool = new Pool({ connectionString: process.env.DATABASE_URL });
  readonly db = drizzle(this.pool);

  // NestJS calls this hook last, after the worker and the HTTP server have stopped.
  async onApplicationShutdown(): Promise<void> {
    await this.pool.end();
  }
}
