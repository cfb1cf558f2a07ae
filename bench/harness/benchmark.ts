import type { CloseAtEnd } from './closers.ts';
import type { Comparison } from './comparison.ts';
import type { PostgresServer } from './postgres.ts';
import type { Table } from './table.ts';

/** What a benchmark works with. */
export interface Run {
  /** Of one measurement, or of the whole run where the benchmark says so. */
  seconds: number;
  rounds: number;
  /** How often `chores`, `quiet` and `options` measure each contender; undefined for their default. */
  runs: number | undefined;
  isQuick: boolean;
  /** The SQL that installs pgmq, to compare with it. */
  pgmq: string | undefined;
  /** The SQL that installs PgQue. */
  pgque: string | undefined;
  /** The directory of another built checkout of Trunkline, which `quiet` and `instructions` add as a contender. */
  checkout: string | undefined;
  /** Whether `http` includes moto, which is slow. */
  hasMoto: boolean;
  /** The cells that `--only` names; undefined for all. */
  only: string[] | undefined;
  postgres: PostgresServer;
  /** Shows what is being done, in place of what it showed before. */
  progress(text: string): void;
  closeAtEnd: CloseAtEnd;
}

export interface Report {
  tables: Table[];
  /** Sentences below the tables. */
  notes?: string[];
  comparisons?: Comparison[];
}

export interface Benchmark {
  seconds: number;
  quickSeconds: number;
  /** The names that `--only` accepts. */
  cells?: string[];
  run(run: Run): Promise<Report>;
}
