import type { DatabaseService } from './database-service.ts';
import { mapDatabases, type OfDatabases } from './databases/database-settings.ts';
import { Databases } from './databases/databases.ts';
import type { Services } from './operations/operation.ts';
import { createServices, type ServiceOptions } from './services.ts';

/** The queues of all databases, for any HTTP server. */
export class QueueService {
  readonly services: Services;
  readonly #databases: OfDatabases<DatabaseService>;

  constructor(databases: OfDatabases<DatabaseService>, options: ServiceOptions) {
    this.#databases = databases;
    const all = new Databases(mapDatabases(databases, ({ database }) => database));
    for (const database of databases) {
      database.join(
        all,
        databases.filter((other) => other !== database),
      );
    }
    this.services = createServices(all, options);
  }

  /** Answers waiting polls empty, so that a server that closes need not wait for them. */
  endWaits(): void {
    for (const { database } of this.#databases) {
      database.polls.close();
    }
  }

  /** Finishes the active requests, then stops what runs in the background. Called when no request can come any more. */
  async close(): Promise<void> {
    await this.services.activeRequests.finish();
    await Promise.all(this.#databases.map((database) => database.close()));
  }
}
