import type { ConsoleApp, ConsoleRouteOptions } from '../console-app.ts';
import { workerList } from './worker-shapes.ts';
import { listWorkers } from './workers.ts';

export function addWorkerRoutes(
  app: ConsoleApp,
  { database, accessOf }: ConsoleRouteOptions,
): void {
  app.get(
    '/workers',
    {
      config: { readsAllDatabases: true },
      schema: {
        summary: "The library's live workers and their running jobs, the longest-running first",
        response: { 200: workerList },
      },
    },
    async (request) => {
      const access = accessOf(request);
      return await listWorkers((await database()).engine.databases, access);
    },
  );
}
