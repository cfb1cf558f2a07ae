import { AsyncLocalStorage } from 'node:async_hooks';
import { Injectable, Logger } from '@nestjs/common';
import type { JobMiddleware, JobRun } from 'trunkline-library';

export const labelOf = (job: JobRun) => `${job.name} ${job.key ?? job.messageId}`;

/** Labels each line with the job that is running, so that services need not pass it around. */
@Injectable()
export class JobLogger {
  private readonly context = new AsyncLocalStorage<JobRun>();

  readonly middleware: JobMiddleware = (job, next) => this.context.run(job, next);

  log(text: string): void {
    const job = this.context.getStore();
    Logger.log(text, job && labelOf(job));
  }
}
