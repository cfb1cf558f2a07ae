import { NestFactory } from '@nestjs/core';
import { sql } from 'drizzle-orm';
import { migrate } from 'trunkline-library/migrate';
import { Database } from './database';
import { Jobs, JobsModule } from './jobs';

async function main(): Promise<void> {
  const url = process.env.DATABASE_URL;
  if (!url) throw new Error('Set DATABASE_URL.');
  const app = await NestFactory.createApplicationContext(JobsModule);
  // This statement stands in for the application's own migrations.
  await app.get(Database).db.execute(sql`
    create table if not exists albums (id uuid primary key default gen_random_uuid(), files text[] not null);
    create table if not exists thumbnails (file text primary key, path text not null);
  `);
  await migrate(url, { jobs: app.get(Jobs) });
  await app.close();
}

void main();
