import { BadRequestException, Body, Controller, Post } from '@nestjs/common';
import { z } from 'zod';
import { albums, Database } from '../database';
import { fileList, Jobs } from '../jobs';

@Controller('albums')
export class AlbumsController {
  constructor(
    private readonly database: Database,
    private readonly jobs: Jobs,
  ) {}

  @Post()
  create(@Body() body: unknown) {
    const { data, error } = fileList.safeParse(body);
    if (error) throw new BadRequestException(z.prettifyError(error));
    return this.database.db.transaction(async (tx) => {
      const [album] = await tx.insert(albums).values(data).returning();
      // Albums that share a file share its waiting job.
      const jobIds = await this.jobs.thumbnail.sendEach(
        data.files.map((file) => ({ value: { file }, key: file, onConflict: 'keep' })),
        tx,
      );
      return { ...album, jobIds };
    });
  }
}
