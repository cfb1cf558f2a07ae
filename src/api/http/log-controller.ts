import { LogController } from 'fastify';

/** Logs no requests. On a terminal it also leaves out the address, which the banner gives in plain words. */
export class QuietLogController extends LogController {
  constructor() {
    super({ disableRequestLogging: true });
  }

  override serverListening(...details: Parameters<LogController['serverListening']>): void {
    if (!process.stdout.isTTY) {
      super.serverListening(...details);
    }
  }
}
