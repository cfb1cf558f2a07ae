import {
  Injectable,
  Logger,
  Module,
  type OnApplicationBootstrap,
  type OnModuleDestroy,
} from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { DrizzleQueryError } from 'drizzle-orm';
import { Worker } from 'trunkline-library';
import { Jobs, JobsModule } from '../jobs';
import { NotificationService, ThumbnailService, ZipService } from './handlers';
import { JobLogger, labelOf } from './job-logger';

// Drizzle's own message is only the statement, and NestJS's logger omits the cause.
const reasonOf = (error: unknown) =>
  String(error instanceof DrizzleQueryError ? error.cause : error);

@Injectable()
class JobRunner implements OnApplicationBootstrap, OnModuleDestroy {
  private readonly worker: Worker;

  constructor(
    jobs: Jobs,
    thumbnails: ThumbnailService,
    notifications: NotificationService,
    zips: ZipService,
    logger: JobLogger,
  ) {
    const boundJobs = [
      jobs.thumbnail.withHandler({
        transactionalHandler: ({ value }, tx) => thumbnails.create(value.file, tx),
        onFailed: ({ value }, tx) => thumbnails.reportFailure(value?.file, tx),
      }),
      jobs.notify.withHandler({ handler: ({ value }) => notifications.send(value) }),
      jobs.zip.withHandler({
        handler: ({ messageId, value }, { progress }) => zips.create(messageId, value, progress),
      }),
    ];
    this.worker = new Worker(boundJobs, { concurrency: 8, middleware: [logger.middleware] });
    this.worker.on('failed', (job, error, { isFinal }) => {
      const outcome = isFinal ? 'Failed for good' : 'An attempt failed';
      new Logger(labelOf(job)).error(`${outcome}: ${reasonOf(error)}`);
    });
    this.worker.on('error', (error) => Logger.error(reasonOf(error)));
  }

  onApplicationBootstrap(): void {
    this.worker.start();
  }

  async onModuleDestroy(): Promise<void> {
    Logger.log('Waiting for the running jobs.');
    await this.worker.stop();
    Logger.log('The worker has stopped.');
  }
}

@Module({
  imports: [JobsModule],
  providers: [JobLogger, ThumbnailService, NotificationService, ZipService, JobRunner],
})
class WorkerModule {}

async function main(): Promise<void> {
  const app = await NestFactory.createApplicationContext(WorkerModule);
  app.enableShutdownHooks();
}

void main();
