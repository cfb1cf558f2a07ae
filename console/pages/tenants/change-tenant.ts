import { maxQueuesPerChange } from '../../../src/admin/console/tenants/tenant-rules.ts';
import type { TenantOutcome } from '../../../src/admin/console/tenants/tenant-shapes.ts';
import { ApiError, call, changed } from '../../api.ts';

export interface TenantChange {
  action: 'pause' | 'resume';
  name: string;
  queueNames: readonly string[];
  seconds?: number | undefined;
  /** The databases whose queues are not among these, because they could not be listed. */
  missingDatabases: readonly string[];
}

/** Changes a tenant in any number of queues. If a request fails, its queues and the remaining ones count as failed. */
export async function changeTenant(
  { action, queueNames, name, seconds }: TenantChange,
  onProgress: (count: number) => void,
): Promise<TenantOutcome> {
  const total: TenantOutcome = { done: [], failed: [], retentionNotes: [] };
  for (let start = 0; start < queueNames.length; start += maxQueuesPerChange) {
    onProgress(start);
    try {
      const {
        done,
        failed,
        retentionNotes,
        longerPauses = [],
      } = await call<TenantOutcome>('POST', `tenants/${action}`, {
        name,
        seconds,
        queueNames: queueNames.slice(start, start + maxQueuesPerChange),
      });
      total.done.push(...done);
      total.failed.push(...failed);
      total.retentionNotes.push(...retentionNotes);
      total.longerPauses = [...(total.longerPauses ?? []), ...longerPauses];
    } catch (error) {
      if (!(error instanceof ApiError)) {
        throw error;
      }
      const { code, message } = error;
      total.failed.push(
        ...queueNames.slice(start).map((queueName) => ({ queueName, code, message })),
      );
      break;
    }
  }
  dispatchEvent(new Event(changed));
  return total;
}
