import type { StatementRunner } from '../../postgres/statements/statement.ts';
import type { CommitHorizonLag } from './commit-horizon-lag.ts';
import type { BackgroundService } from './maintenance.ts';
import type { GatedService, WorkProbe } from './work-probe.ts';

/**
 * The pause between two runs. It is short under traffic, because low-water marks lag behind by about this time, and
 * receives read past what lies between. Otherwise it is longer, because each run leaves a dead row version or two.
 */
const horizonPauseMs = { traffic: 300, nothingFolded: 500, quiet: 2_000 };
/** More count deltas than this in one run are traffic. */
const deltasOfTraffic = 50;
/** How often unfinished receives are looked for. */
const receivesPauseMs = 2_000;
const rescanPauseMs = 60_000;
const reapPauseMs = 10_000;
const transfersPauseMs = 600_000;
/** As long as the shortest retention. A retention that is made shorter takes effect with the next run. */
const maxExpiryPauseMs = 60_000;
/** Shorter than reapPauseMs, because receives look at emptied groups until they are reaped. */
const fifoHistoryPauseMs = 5_000;
const fifoHistoryFromBeginningEveryMs = 300_000;
const deduplicationsPauseMs = 60_000;
/** Rows that one run removes. It takes some tens of milliseconds, so that nobody waits long behind it. */
const rowsPerRun = 2_000;
/** Pages of 8 KiB with about as many rows. */
const pagesPerRun = 40;
/** The pause while there is more to remove, so that removing a large queue leaves time for traffic. */
const pauseWithMoreMs = 20;

/** Folds count deltas and moves the low-water marks of receiving. */
export function commitHorizonService(
  statements: StatementRunner,
  lag: CommitHorizonLag,
): GatedService {
  return {
    name: 'advance commit horizon',
    onIdle: () => lag.record(0),
    async runOnce() {
      const [run] = await statements.run<{
        folded: string | null;
        has_more: boolean | null;
        held_up_seconds: string | null;
      }>(
        `select folded, has_more, extract(epoch from held_up_for) as held_up_seconds
        from trunkline._advance_commit_horizon()`,
        [],
      );
      if (run === undefined || run.has_more === null) {
        // Another server is doing it.
        return horizonPauseMs.quiet;
      }
      lag.record(Number(run.held_up_seconds ?? 0));
      if (run.has_more) {
        return pauseWithMoreMs;
      }
      if (run.folded === null) {
        return horizonPauseMs.quiet;
      }
      if (Number(run.folded) === 0) {
        // There are count deltas, but none before the horizon. An open transaction holds it back, or the deltas are the
        // first after a quiet time, and the run has replaced the old candidate.
        return horizonPauseMs.nothingFolded;
      }
      return Number(run.folded) > deltasOfTraffic ? horizonPauseMs.traffic : horizonPauseMs.quiet;
    },
  };
}

/** Checks the low-water marks. */
export function rescanService(
  statements: StatementRunner,
  onLowered: (queueId: string) => void,
): BackgroundService {
  return {
    name: 'rescan low-water marks',
    async runOnce() {
      const rows = await statements.run<{ queue_id: string }>(
        'select queue_id from trunkline._rescan_low_water_marks()',
        [],
      );
      for (const row of rows) {
        onLowered(row.queue_id);
      }
      return rescanPauseMs;
    },
  };
}

/** Moves the exhausted messages, and defers the idle message groups, that receives have left. */
export function finishReceivesService(statements: StatementRunner): BackgroundService {
  return {
    name: 'finish receives',
    async runOnce() {
      const [run] = await statements.run<{ had_one: boolean }>(
        'select trunkline._finish_receive() as had_one',
        [],
      );
      return run?.had_one ? pauseWithMoreMs : receivesPauseMs;
    },
  };
}

/** Removes messages past their retention. */
export function expireService(statements: StatementRunner): BackgroundService {
  return {
    name: 'expire messages',
    async runOnce() {
      const [run] = await statements.run<{ removed: string; due_in_seconds: number | null }>(
        'select removed, due_in_seconds from trunkline._expire_messages($1)',
        [rowsPerRun],
      );
      const removed = Number(run?.removed);
      if (removed >= rowsPerRun) {
        return pauseWithMoreMs;
      }
      const dueInMs = 1_000 * (run?.due_in_seconds ?? Number.POSITIVE_INFINITY);
      return removed > 0 ? reapPauseMs : Math.max(reapPauseMs, Math.min(dueInMs, maxExpiryPauseMs));
    },
  };
}

/** Removes deduplication ids after their five minutes. It reads the whole table once a minute, some pages at a time. */
export function reapDeduplicationsService(statements: StatementRunner): BackgroundService {
  let fromPage = '0';
  return {
    name: 'reap deduplication ids',
    async runOnce() {
      const [run] = await statements.run<{ next_page: string | null }>(
        'select next_page from trunkline._reap_deduplications($1, $2)',
        [pagesPerRun, fromPage],
      );
      fromPage = run?.next_page ?? '0';
      return run?.next_page ? pauseWithMoreMs : deduplicationsPauseMs;
    },
  };
}

/** Removes receive attempts after their five minutes, and rows of empty message groups. */
export function reapFifoHistoryService(statements: StatementRunner): BackgroundService {
  /**
   * From which due time on the next run looks for rows, in seconds since 1970. Null: from the beginning. Rows before it
   * have been reaped, except those that were locked or committed late. Runs from the beginning find these.
   */
  let dueFrom: number | null = null;
  let fromBeginningDueMs = 0;
  return {
    name: 'reap FIFO history',
    async runOnce() {
      if (performance.now() >= fromBeginningDueMs) {
        dueFrom = null;
        fromBeginningDueMs = performance.now() + fifoHistoryFromBeginningEveryMs;
      }
      const [run] = await statements.run<{ has_more: boolean; due_from: number }>(
        `select has_more, extract(epoch from due_from)::double precision as due_from
        from trunkline._reap_fifo_history($1, to_timestamp($2))`,
        [rowsPerRun, dueFrom],
      );
      dueFrom = run?.due_from ?? null;
      return run?.has_more ? pauseWithMoreMs : fifoHistoryPauseMs;
    },
  };
}

/** Removes what is left of purged and deleted queues. */
export function reapTombstonesService(statements: StatementRunner): BackgroundService {
  return {
    name: 'reap queue tombstones',
    async runOnce() {
      const [run] = await statements.run<{ removed: string }>(
        'select trunkline._reap_queue_tombstones($1) as removed',
        [rowsPerRun],
      );
      return Number(run?.removed) > 0 ? pauseWithMoreMs : reapPauseMs;
    },
  };
}

/** Removes archived messages past their retention, and counts new ones. */
export function trimArchivesService(statements: StatementRunner): BackgroundService {
  // More than other services take, because trimming has to outpace all consumers together.
  const limit = 10_000;
  return {
    name: 'trim archives',
    async runOnce(): Promise<number> {
      const [run] = await statements.run<{ handled: string }>(
        'select trunkline._trim_archives($1) as handled',
        [limit],
      );
      const handled = Number(run?.handled);
      if (handled >= limit) {
        return pauseWithMoreMs;
      }
      return handled > 0 ? reapPauseMs : maxExpiryPauseMs;
    },
  };
}

/** Removes the ids of transfers from other databases that nobody will store again. */
export function reapTransfersService(statements: StatementRunner): BackgroundService {
  return {
    name: 'reap transfers',
    async runOnce() {
      const [run] = await statements.run<{ removed: string }>(
        'select trunkline._reap_stored_transfers($1) as removed',
        [rowsPerRun],
      );
      return Number(run?.removed) >= rowsPerRun ? pauseWithMoreMs : transfersPauseMs;
    },
  };
}

/** Tells `doctor` and consumers that a server does the maintenance, as often as `_is_maintenance_due` expects. */
export function recordRunsServices(
  statements: StatementRunner,
  probe: WorkProbe,
): BackgroundService[] {
  const every = (seconds: number): BackgroundService => ({
    name: 'record maintenance',
    async runOnce() {
      await statements.run(
        'select trunkline._record_server_maintenance(make_interval(secs => $1))',
        [seconds - 1],
      );
      return seconds * 1_000;
    },
  });
  return [
    every(60),
    probe.gate(
      every(2),
      'is_in_use',
      'has_unfinished_receives',
      'has_move_tasks',
      'has_preference_scans',
    ),
  ];
}
