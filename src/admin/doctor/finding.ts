import type { Pool } from 'pg';
import type { GivenConfig } from '../../config/config.ts';
import type { Viewer } from '../viewer.ts';

/** A database, with the settings of the server that uses it. */
export interface CheckedDatabase {
  config: GivenConfig;
  pool: Pool;
  /** Findings may count, but must not name, what the viewer may not see. */
  viewer?: Viewer | undefined;
  /** Whether an application is asking. It has no server's settings, so `config` holds only the defaults. */
  isApplication?: boolean;
}

/** What `trunkline doctor` has found out about one thing. */
export interface Finding {
  /** With a `problem`, somebody has to act. A `notice` is good to know. */
  level: 'ok' | 'notice' | 'problem';
  about: string;
  /** What is so and, unless all is well, what to do. */
  text: string;
  /** The parts of a text that names several things, which the console lays out and links. */
  list?: { summary: string; subjects: Subject[]; total: number; advice: string };
}

/** Something that a finding names. */
export interface Subject {
  kind: 'queue' | 'topic' | 'schedule';
  accountId: string;
  name: string;
  detail?: string;
  since?: string | null;
}

export type Check = (database: CheckedDatabase) => Promise<Finding[]>;
