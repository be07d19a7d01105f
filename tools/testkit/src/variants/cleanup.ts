// Repeats the experiments of the formal model of clean-up on the real code (`muster-sim --variants`). Each variant
// removes some rules of the protocol, and says whether a claim should still hold under its faults.
import { invariants } from '../checker/check.ts';
import { faultKinds } from '../faults/fault.ts';
import type { FaultKind } from '../faults/fault.ts';
import { castsTwice } from '../planted/breaking.ts';
import { guardiansKillJobByJob } from './job-by-job.ts';
import { castsOutliveSessions, castsThenRegisters, closeDoesNotWait, without } from './lacking.ts';
import type { Variant } from './variant.ts';

/** Without leases, tombstones remain too. The models have no claim about that. */
const orphan = { claim: 'no_orphan', rules: ['noOrphans'] } as const;
const once = { claim: 'runs_once', rules: ['startsOnce'] } as const;
const fenced = { claim: 'fenced', rules: ['noStartAfterSession'] } as const;

const machine: readonly FaultKind[] = ['lose-coordinator'];
/** A slow path loses nothing, but messages on different links may overtake each other. */
const crash: readonly FaultKind[] = ['kill-coordinator', 'slow'];
const crashes: readonly FaultKind[] = ['kill-coordinator', 'kill-guardian'];
const loss: readonly FaultKind[] = ['half-open', 'partition', 'clog', 'hold', 'reset'];

/** Small blocks of counters, because a guardian that kills single jobs must name each counter. */
const few = { constants: { block: 2 } } as const;
const orphanByJob = { ...orphan, ...few } as const;
const jobs = (): (() => void) => guardiansKillJobByJob();
const jobsOnce = (): (() => void) => guardiansKillJobByJob({ saysOnce: true });
const releasedFirst = (): (() => void) => guardiansKillJobByJob({ killsOnRelease: false });

/** The variants, under the names of the model's switches. */
export const variantsOfCleanup: readonly Variant[] = [
  {
    name: 'CRASH_COORD',
    ...orphanByJob,
    outcome: 'fails',
    faults: crash,
    ending: 'kill',
    take: without('no-lease', 'no-tombstone', castsThenRegisters, jobs),
  },
  {
    name: 'CRASH_COORD KILLFIRST DRAIN TOMB',
    ...orphanByJob,
    outcome: 'fails',
    faults: crash,
    ending: 'kill',
    take: without('no-lease', castsThenRegisters, jobs),
  },
  {
    name: 'CRASH_COORD REGFIRST REGACK KILLFIRST DRAIN',
    ...orphanByJob,
    outcome: 'fails',
    faults: crash,
    ending: 'kill',
    take: without('no-lease', 'no-tombstone', jobs),
  },
  {
    name: 'CRASH_COORD REGFIRST REGACK KILLFIRST DRAIN TOMB',
    ...orphanByJob,
    outcome: 'holds',
    faults: crash,
    ending: 'kill',
    take: without('no-lease', jobs),
  },
  {
    name: 'CRASH_COORD REGFIRST REGACK TOMB',
    ...orphanByJob,
    outcome: 'fails',
    faults: [],
    ending: 'exit',
    take: without('no-lease', closeDoesNotWait, releasedFirst),
  },
  {
    name: 'CRASH_COORD REGFIRST REGACK TOMB KILLFIRST',
    ...orphanByJob,
    outcome: 'fails',
    faults: [],
    ending: 'exit',
    take: without('no-lease', closeDoesNotWait, releasedFirst),
  },
  {
    name: 'CRASH_COORD REGFIRST REGACK KILLFIRST DRAIN TOMB FORGET_ANY',
    ...orphanByJob,
    outcome: 'fails',
    faults: crash,
    ending: 'kill',
    take: without('no-lease', 'tombstone-forgotten-early', jobs),
  },
  {
    name: 'CRASH_COORD LOSS REGFIRST REGACK KILLFIRST DRAIN TOMB',
    ...orphanByJob,
    outcome: 'fails',
    faults: ['kill-coordinator', 'partition'],
    ending: 'kill',
    take: without('no-lease', jobsOnce),
  },
  {
    name: 'CRASH_COORD CRASH_CLEANER REGFIRST REGACK KILLFIRST DRAIN TOMB',
    ...orphanByJob,
    outcome: 'fails',
    faults: crashes,
    ending: 'kill',
    take: without('no-lease', jobs),
  },
  {
    name: 'CRASH_MACHINE REGFIRST REGACK KILLFIRST DRAIN TOMB',
    ...orphanByJob,
    outcome: 'fails',
    faults: machine,
    ending: 'lose',
    take: without('no-lease', jobs),
  },
  {
    name: 'CRASH_COORD CRASH_CLEANER CRASH_MACHINE LOSS REGFIRST REGACK KILLFIRST DRAIN TOMB LEASE',
    ...orphanByJob,
    outcome: 'holds',
    faults: [...machine, ...crashes, ...loss],
    ending: 'lose',
    take: without(jobs),
  },
  {
    name: 'CRASH_COORD CRASH_CLEANER CRASH_MACHINE LOSS LEASE',
    ...orphan,
    outcome: 'holds',
    faults: [...machine, ...crashes, ...loss],
    ending: 'lose',
    take: without('no-fence', 'no-tombstone', 'cast-before-registration'),
  },
  {
    name: 'CRASH_COORD KILLFIRST DRAIN CFENCE',
    ...orphan,
    outcome: 'holds',
    faults: crash,
    ending: 'kill',
    take: without('no-lease', 'no-tombstone', 'cast-before-registration'),
  },
  {
    name: 'CRASH_COORD CRASH_CLEANER KILLFIRST DRAIN CFENCE',
    ...orphan,
    outcome: 'fails',
    faults: crashes,
    ending: 'kill',
    take: without('no-lease', 'no-tombstone', 'cast-before-registration'),
  },
  {
    name: 'CRASH_COORD LOSS KILLFIRST DRAIN CFENCE',
    ...orphan,
    outcome: 'fails',
    faults: ['kill-coordinator', 'partition'],
    ending: 'kill',
    take: without('no-lease', 'no-tombstone', 'cast-before-registration'),
  },
  {
    name: 'CRASH_COORD CRASH_CLEANER CRASH_MACHINE LOSS KILLFIRST DRAIN CFENCE LEASE VOUCH',
    ...orphan,
    outcome: 'holds',
    faults: [...machine, ...crashes, ...loss],
    ending: 'lose',
    take: without('no-tombstone', 'cast-before-registration'),
  },
  {
    name: 'CRASH_MACHINE REGFIRST REGACK KILLFIRST DRAIN TOMB LEASE',
    ...fenced,
    outcome: 'holds',
    because: 'the node closes the link of a session whose lease has expired, so it never reads a late cast',
    faults: machine,
    ending: 'lose',
    take: without(castsOutliveSessions),
  },
  {
    name: 'CRASH_MACHINE REGFIRST REGACK KILLFIRST DRAIN TOMB LEASE FENCE',
    ...fenced,
    outcome: 'holds',
    faults: machine,
    ending: 'lose',
    take: without(),
  },
  {
    name: 'RESEND REGFIRST REGACK KILLFIRST DRAIN TOMB LEASE FENCE',
    ...once,
    outcome: 'fails',
    faults: loss,
    take: without('no-counter'),
  },
  {
    name: 'RESEND REGFIRST REGACK KILLFIRST DRAIN TOMB LEASE FENCE DEDUP',
    ...once,
    outcome: 'holds',
    faults: loss,
    take: castsTwice,
  },
  {
    name: 'RESEND LOSS CRASH_COORD CRASH_CLEANER CRASH_MACHINE REGFIRST REGACK KILLFIRST DRAIN TOMB LEASE FENCE DEDUP FORGET_EOF',
    claim: 'all four',
    rules: [...orphan.rules, ...once.rules, ...fenced.rules],
    ...few,
    outcome: 'holds',
    faults: faultKinds,
    ending: 'lose',
    take: without(castsTwice, jobs),
  },
  {
    name: 'RESEND LOSS CRASH_COORD CRASH_CLEANER CRASH_MACHINE REGFIRST REGACK KILLFIRST DRAIN TOMB LEASE FENCE VOUCH DEDUP CFENCE',
    claim: 'all four',
    rules: Object.keys(invariants),
    outcome: 'holds',
    faults: faultKinds,
    ending: 'lose',
    take: castsTwice,
  },
];
