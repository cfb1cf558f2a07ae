import { Injectable } from '@nestjs/common';
import { DeadLetterError } from 'trunkline-library';
import { type Transaction, thumbnails } from '../database';
import { Jobs } from '../jobs';
import { JobLogger } from './job-logger';

@Injectable()
export class ThumbnailService {
  constructor(
    private readonly jobs: Jobs,
    private readonly logger: JobLogger,
  ) {}

  /** A real application would resize the image here. The row commits together with the job. */
  async create(file: string, tx: Transaction): Promise<void> {
    if (!file.endsWith('.jpg')) throw new DeadLetterError('The file is not an image.');
    await tx
      .insert(thumbnails)
      .values({ file, path: `small/${file}` })
      .onConflictDoNothing();
    this.logger.log('Made a thumbnail.');
  }

  async reportFailure(file: string | undefined, tx: Transaction): Promise<void> {
    await this.jobs.notify.send(`${file ?? 'A file'} has no thumbnail.`, tx);
  }
}

@Injectable()
export class NotificationService {
  constructor(private readonly logger: JobLogger) {}

  send(text: string): void {
    this.logger.log(text);
  }
}

@Injectable()
export class ZipService {
  /** A real application would pack the files here. */
  create(id: string, files: string[], progress: (percent: number) => void): { path: string } {
    for (const index of files.keys()) progress((100 * index) / files.length);
    return { path: `downloads/${id}.zip` };
  }
}
