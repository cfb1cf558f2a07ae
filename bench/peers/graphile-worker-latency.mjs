import { Logger, run } from 'graphile-worker';

/**
 * Starts a worker with default settings.
 *
 * @param {string} connectionString
 * @param {() => void} onJob
 */
export function start(connectionString, onJob) {
  const logger = new Logger(() => () => {});
  return run({ connectionString, logger, noHandleSignals: true, taskList: { bench: onJob } });
}
