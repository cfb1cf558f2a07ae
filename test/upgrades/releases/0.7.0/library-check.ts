// Compiles only while a program that uses what 0.7.0 added to the library does.
import type { Pool } from 'pg';
import { Trunkline, type UpdateScheduleRequest } from '../../../../src/client/index.ts';
import { applyQueues } from '../../../../src/setup/migrate.ts';

declare const pool: Pool;

const trunkline = new Trunkline(pool);
const schedule = { queueName: '', messageBody: '', cron: '', owner: '' };
trunkline.createSchedule({ scheduleName: '', ...schedule }) satisfies Promise<Date>;

const update: UpdateScheduleRequest = {
  scheduleName: '',
  queueName: '',
  topicName: '',
  cron: '',
  timeZone: '',
  missedRuns: 'skip',
  sendAt: new Date(),
  messageBody: '',
  messageAttributes: {},
  messageGroupId: '',
  subject: '',
  owner: '',
};
trunkline.updateSchedule(update) satisfies Promise<Date>;
trunkline.updateSchedule({ scheduleName: '' }, pool);

applyQueues('', { schedules: { nightly: schedule } }, { overrideLimits: true });
