import * as fc from 'fast-check';

/** The histories of the test of short paths. Their times are multiples of this, so no stall changes what is due. */
export const stepSeconds = 900;

const of = fc.constantFrom;
const kind = <Kind extends string>(name: Kind): fc.Arbitrary<Kind> => fc.constant(name);
const rarely = of(false, false, false, false, true);
const isolation = of(...Array<string>(6).fill('read committed'), 'repeatable read', 'serializable');
/** How many of the first messages another transaction has locked. */
const locked = of(0, 0, 0, 1, 2);
const handle = of(0, 0, 0, 1, 1, 2, 4);

const configure = fc.record({
  kind: kind('configure'),
  maxReceiveCount: of(0, 1, 2, 3, 4),
  retention: of(4.5 * stepSeconds, 345_600),
  inFlightLimit: of(120_000, 120_000, 120_000, 3),
  hasArchive: fc.boolean(),
  isJob: fc.boolean(),
});
const send = fc.record({
  kind: kind('send'),
  bytes: of(9),
  delay: of(0, 0, 0, stepSeconds),
  priority: of(0, 0, 0, 0, 0, 0, 1, 2),
}) as fc.Arbitrary<{ kind: 'send'; bytes: number; delay: number; priority: number }>;
const receive = fc.record({
  kind: kind('receive'),
  caller: of('sql', 'server', 'single', 'batch'),
  limit: fc.integer({ min: 1, max: 4 }),
  freeSlots: fc.nat(4),
  timeout: of(null, 0, 2 * stepSeconds),
  isPoll: fc.boolean(),
  isIsolating: of(false, null, true),
  isOfDeadLetters: rarely,
  isolation,
  locked,
});
const remove = fc.record({
  kind: kind('delete'),
  handles: fc.array(handle, { minLength: 1, maxLength: 3 }),
  resultBytes: of(0, 40, 65_537),
  isServer: rarely,
  isOfDeadLetters: rarely,
  isolation,
  locked,
});

const anyStep = fc.oneof(
  { weight: 6, arbitrary: send },
  { weight: 8, arbitrary: receive },
  { weight: 3, arbitrary: remove },
  { weight: 3, arbitrary: fc.record({ kind: kind('fail'), handle }) },
  { weight: 2, arbitrary: fc.record({ kind: kind('replace'), locked }) },
  { weight: 2, arbitrary: fc.record({ kind: kind('wait'), steps: of(1, 2, 5) }) },
  { weight: 2, arbitrary: fc.record({ kind: kind('fold') }) },
  { weight: 1, arbitrary: fc.record({ kind: kind('give back'), handle }) },
  { weight: 1, arbitrary: fc.record({ kind: kind('cancel') }) },
  { weight: 1, arbitrary: configure },
);

export type Step = typeof anyStep extends fc.Arbitrary<infer Value> ? Value : never;
export type StepOf<Kind> = Extract<Step, { kind: Kind }>;

export const anyHistory: fc.Arbitrary<Step[]> = fc
  .tuple(configure, fc.array(anyStep, { minLength: 30, maxLength: 40 }))
  .map(([first, rest]) => [first, ...rest]);

const job: StepOf<'configure'> = {
  kind: 'configure',
  maxReceiveCount: 3,
  retention: 345_600,
  inFlightLimit: 120_000,
  hasArchive: true,
  isJob: true,
};
const usual = { isOfDeadLetters: false, isolation: 'read committed', locked: 0 } as const;
const sent: Step = { kind: 'send', bytes: 9, delay: 0, priority: 0 };
const keyed: Step = { kind: 'replace', locked: 0 };
const failed: Step = { kind: 'fail', handle: 0 };
const folded: Step = { kind: 'fold' };
const received = (changes: Partial<StepOf<'receive'>> = {}): Step => ({
  kind: 'receive',
  caller: 'single',
  limit: 4,
  freeSlots: 4,
  timeout: null,
  isPoll: true,
  isIsolating: false,
  ...usual,
  ...changes,
});
const deleted = (changes: Partial<StepOf<'delete'>> = {}): Step => ({
  kind: 'delete',
  handles: [0],
  resultBytes: 40,
  isServer: false,
  ...usual,
  ...changes,
});
const inSql = received({ caller: 'sql' });
const expired: Step = { kind: 'wait', steps: 5 };

/** Histories that chance rarely produces. */
export const examples: Step[][] = [
  [job, ...Array<Step>(4).fill({ ...sent, bytes: 800_000 }), received()],
  [job, sent, received(), failed, received({ freeSlots: 0 }), received(), failed, received()],
  [job, keyed, { ...keyed, locked: 1 }, { kind: 'cancel' }, inSql],
  [job, keyed, inSql, keyed, expired, inSql, deleted()],
  [job, keyed, sent, received({ limit: 2, freeSlots: 0 }), keyed, received({ limit: 2 })],
  [job, keyed, received(), failed, { ...keyed, locked: 1 }, received()],
  [job, keyed, inSql, { kind: 'cancel' }, expired, inSql],
  [
    { ...job, isJob: false },
    keyed,
    received(),
    deleted(),
    keyed,
    inSql,
    deleted({ handles: [0, 1] }),
  ],
  [job, sent, sent, sent, inSql, failed, inSql, deleted(), deleted({ handles: [1, 2, 4] })],
  [
    job,
    sent,
    received(),
    folded,
    sent,
    { ...sent, priority: 1 },
    received({ caller: 'sql', limit: 1 }),
  ],
  [{ ...job, retention: 4.5 * stepSeconds }, sent, expired, sent, folded, inSql, job, inSql],
  [job, sent, folded, expired, inSql],
  [
    { ...job, maxReceiveCount: 1 },
    keyed,
    inSql,
    expired,
    received({ caller: 'sql', isolation: 'repeatable read' }),
    inSql,
    received({ isOfDeadLetters: true }),
    deleted({ isOfDeadLetters: true }),
  ],
];
