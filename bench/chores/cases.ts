export type Chore =
  | 'redrive'
  | 'list'
  | 'export'
  | 'priorities'
  | 'transactional'
  | 'drain'
  | 'test-database'
  | 'start'
  | 'command'
  | 'metrics'
  | 'console';

interface Case {
  cell: Chore;
  /** The size replaces `#`. */
  title: string;
  sizes: [number, ...number[]];
  /** The packages that have the same operation. */
  peers: string[];
}

const boss = ['pg-boss'];
const both = ['pg-boss', 'graphile-worker'];

export const cases: Case[] = [
  { cell: 'redrive', title: 'Retrying # failed jobs by ID', sizes: [600, 9_000], peers: both },
  { cell: 'list', title: 'Listing # jobs', sizes: [3_000, 45_000], peers: boss },
  { cell: 'export', title: 'Exporting # messages', sizes: [3_000, 24_000], peers: [] },
  { cell: 'priorities', title: 'Fetching # jobs by priority', sizes: [600, 6_000], peers: boss },
  { cell: 'transactional', title: '# transactional handlers', sizes: [150, 1_200], peers: boss },
  { cell: 'drain', title: 'Running 3 jobs of # kinds in a test', sizes: [8, 70], peers: both },
  { cell: 'test-database', title: 'A test database', sizes: [1], peers: both },
  { cell: 'start', title: 'Starting with # kinds of job', sizes: [4, 120], peers: both },
  { cell: 'command', title: 'Starting the command line', sizes: [1], peers: ['graphile-worker'] },
  { cell: 'metrics', title: 'Statistics of # queues', sizes: [150, 2_000], peers: boss },
  { cell: 'console', title: "The console's list of # queues", sizes: [150, 2_000], peers: [] },
];
