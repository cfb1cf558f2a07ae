import {
  Controller,
  Delete,
  Get,
  NotFoundException,
  Param,
  ParseEnumPipe,
  ParseUUIDPipe,
  Post,
} from '@nestjs/common';
import { Jobs } from '../jobs';

const clearablePhases = ['queued', 'retrying', 'dead_lettered'] as const;

/** These routes authenticate nobody. Add your application's guard with `@UseGuards` before you expose them. */
@Controller('admin/jobs/:name')
export class AdminController {
  constructor(private readonly jobs: Jobs) {}

  @Get()
  counts(@Param('name') name: string) {
    return this.find(name).counts();
  }

  @Get('failed')
  async failed(@Param('name') name: string) {
    const job = this.find(name);
    const failures = [];
    for await (const { messageId, key, lastError } of job.list({ phase: 'dead_lettered' })) {
      // A retry runs with the old value, so staff should see that the key has been sent again.
      const newer = key === undefined ? undefined : await job.statusOfKey(key);
      failures.push({ messageId, key, lastError, newerPhase: newer?.phase });
      if (failures.length === 100) break;
    }
    return failures;
  }

  @Post('failed/:id/retry')
  async retry(@Param('name') name: string, @Param('id', ParseUUIDPipe) id: string) {
    if (!(await this.find(name).retry(id))) throw new NotFoundException('No such job has failed.');
  }

  @Post('pause')
  async pause(@Param('name') name: string) {
    await this.find(name).pause();
  }

  @Post('resume')
  async resume(@Param('name') name: string) {
    await this.find(name).resume();
  }

  @Delete(':phase')
  async clear(
    @Param('name') name: string,
    @Param('phase', new ParseEnumPipe(clearablePhases)) phase: (typeof clearablePhases)[number],
  ) {
    // Jobs that are scheduled for later are queued too, but are no part of the backlog.
    return { removed: await this.find(name).clear({ phase, dueOnly: phase === 'queued' }) };
  }

  private find(name: string) {
    const job = Object.values({ ...this.jobs }).find((job) => job.name === name);
    if (!job) throw new NotFoundException('No job has this name.');
    return job;
  }
}
