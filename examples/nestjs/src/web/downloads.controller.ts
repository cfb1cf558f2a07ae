import {
  BadRequestException,
  Body,
  Controller,
  Get,
  Param,
  ParseUUIDPipe,
  Post,
} from '@nestjs/common';
import { JobWaitError } from 'trunkline-library';
import { z } from 'zod';
import { fileList, Jobs } from '../jobs';

@Controller('downloads')
export class DownloadsController {
  constructor(private readonly jobs: Jobs) {}

  /** A quick download is ready in the response. For a slow one, the client asks again with the ID. */
  @Post()
  async create(@Body() body: unknown) {
    const { data, error } = fileList.safeParse(body);
    if (error) throw new BadRequestException(z.prettifyError(error));
    const id = await this.jobs.zip.send(data.files);
    try {
      return { id, phase: 'done', result: await this.jobs.zip.wait(id, { timeoutMs: 5_000 }) };
    } catch (error) {
      if (error instanceof JobWaitError) return await this.status(id);
      throw error;
    }
  }

  @Get(':id')
  async status(@Param('id', ParseUUIDPipe) id: string) {
    const { phase, progress, result } = await this.jobs.zip.status(id);
    return { id, phase, progress, result };
  }
}
