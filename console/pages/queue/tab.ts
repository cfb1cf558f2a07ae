import type { QueueDetails } from '../../../src/admin/console/shapes.ts';

export interface TabProps {
  queue: QueueDetails;
}
