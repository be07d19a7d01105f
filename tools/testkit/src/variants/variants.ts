// The list of protocol variants for `muster-sim --variants`. Each repeats an experiment of a formal model on the real
// code: it removes some rules, and says whether a claim should still hold. The variants of the model of sessions are
// here.
import { invariants } from '../checker/check.ts';
import type { FaultKind } from '../faults/fault.ts';
import { castsTwice } from '../planted/breaking.ts';
import { newerEndsNoOlder } from '../planted/bugs-of-ends.ts';
import { leaseOfTheIncarnation } from '../planted/bugs-of-leases.ts';
import { variantsOfCleanup } from './cleanup.ts';
import * as lacking from './lacking.ts';
import { without } from './lacking.ts';
import { untoldOfResumption, variantsOfResumption } from './resumption.ts';
import type { Untold, Variant } from './variant.ts';

const all = { claim: 'all', rules: Object.keys(invariants) } as const;
const orphan = { claim: 'no_orphan', rules: ['noOrphans'] } as const;
const down = { claim: 'down_ends', rules: ['downEnds', 'noOrphans'] } as const;
const once = { claim: 'once', rules: ['startsOnce'] } as const;
const kill = { claim: 'kill_holds', rules: ['killedEnds'] } as const;
const goesOn = { claim: 'goes_on', rules: ['coreLives'], mode: 'liveness' } as const;
const fenced = { claim: 'not_fenced', rules: ['noNeedlessEnd', 'noNeedlessKill'] } as const;

const loss: readonly FaultKind[] = ['half-open', 'partition', 'clog', 'hold', 'reset', 'cut-off'];
const replace: readonly FaultKind[] = ['stop-guardian'];

/** The model of sessions with its names, as far as single rules can be removed from the code. */
const variantsOfSessions: readonly Variant[] = [
  { name: 'LOSS', ...all, outcome: 'holds', faults: loss, take: without() },
  { name: 'LOSS RESEND KILLS', ...all, outcome: 'holds', faults: loss, take: castsTwice },
  {
    name: 'LOSS CRASH_COORD REPLACE',
    ...all,
    outcome: 'holds',
    faults: [...loss, 'kill-coordinator', ...replace],
    take: without(),
  },
  {
    name: 'LOSS CRASH_GUARDIAN REPLACE',
    ...all,
    outcome: 'holds',
    faults: [...loss, 'kill-guardian', ...replace],
    take: without(),
  },
  {
    name: 'CRASH_COORD CRASH_GUARDIAN REPLACE',
    ...all,
    outcome: 'holds',
    faults: ['kill-coordinator', 'kill-guardian', ...replace],
    ending: 'kill',
    take: without(),
  },
  {
    name: 'CRASH_COORD CRASH_GUARDIAN NO_LEASE',
    ...orphan,
    outcome: 'fails',
    faults: ['kill-coordinator', 'kill-guardian', 'stop-coordinator-machine'],
    ending: 'kill',
    take: without('no-lease'),
  },
  {
    name: 'CRASH_COORD LOSS NO_LEASE',
    ...orphan,
    outcome: 'fails',
    faults: ['kill-coordinator', 'partition'],
    ending: 'kill',
    take: without('no-lease'),
  },
  {
    name: 'CRASH_COORD NO_FENCE',
    ...orphan,
    outcome: 'holds',
    faults: ['kill-coordinator'],
    ending: 'kill',
    take: without('no-fence'),
  },
  { name: 'LOSS NO_END', ...down, outcome: 'holds', faults: loss, take: lacking.endIsNotPassedOn },
  {
    name: 'LOSS VOUCH_ALL',
    ...down,
    outcome: 'fails',
    faults: [...loss, 'stall-when-down'],
    take: without('vouching-for-lost-session'),
  },
  { name: 'LOSS LEASE_INC', ...down, outcome: 'holds', faults: loss, take: leaseOfTheIncarnation },
  {
    name: 'LOSS LEASE_INC NO_NEWER',
    ...down,
    outcome: 'fails',
    faults: loss,
    take: without('lease-of-the-incarnation'),
  },
  { name: 'NO_NEWER', claim: 'one_session', rules: down.rules, outcome: 'fails', faults: loss, take: newerEndsNoOlder },
  { name: 'LOSS EXPIRY_FENCES', ...goesOn, outcome: 'fails', faults: loss, take: lacking.endOfLeaseFences },
  {
    name: 'REPLACE NO_KILL',
    ...fenced,
    outcome: 'fails',
    faults: replace,
    take: without('guardian-replaced-without-kill'),
  },
  { name: 'REPLACE NO_NUMBER', ...all, outcome: 'holds', faults: replace, take: lacking.guardiansAreNotNumbered },
  { name: 'STALL', ...goesOn, outcome: 'fails', faults: ['stall-coordinator'], take: lacking.stallIsNotSaid },
  {
    name: 'NO_STAMP',
    claim: 'exclusive',
    rules: down.rules,
    outcome: 'fails',
    faults: ['lose-coordinator'],
    take: without('renewal-without-stamp'),
  },
  {
    name: 'STOPPED_WORKER',
    claim: 'exclusive',
    rules: down.rules,
    outcome: 'fails',
    faults: ['lose-coordinator'],
    take: without('late-lease'),
  },
  {
    name: 'KILLS EAGER',
    ...kill,
    outcome: 'holds',
    because: 'a node closes the link of a peer that casts before its session was accepted, and starts no job',
    faults: loss,
    take: lacking.castsBeforeAcceptance,
  },
  { name: 'KILLS KILL_GUARDIAN', ...kill, outcome: 'fails', faults: [], take: without('kill-not-sent') },
  { name: 'KILLS NO_TOMB', ...kill, outcome: 'fails', faults: [], take: without('no-tombstone') },
  { name: 'RESEND NO_COUNTER', ...once, outcome: 'fails', faults: loss, take: without('no-counter') },
];

/** All protocol variants of the formal models, under the models' names. */
export const variants: readonly Variant[] = [...variantsOfCleanup, ...variantsOfSessions, ...variantsOfResumption];

/** The variants of the models that cannot be simulated. */
export const untold: readonly Untold[] = [
  {
    name: 'CRASH_COORD KILLFIRST DRAIN TOMB REGFIRST',
    because: 'data in a pipe survives its writer, so the guardian reads every registration that was sent',
  },
  {
    name: 'RESEND PARTITION REGFIRST REGACK KILLFIRST DRAIN TOMB LEASE',
    because: 'the code never casts a reference again after a reconnect, because each attempt has its own reference',
  },
  {
    name: 'BY_ARRIVAL',
    because:
      'a message that opens a session is lost with its link, and the next one is sent after the end of that link',
  },
  { name: 'REPLACE NO_WAIT', because: 'a simulated SIGKILL takes no time, so there is nothing to wait for' },
  {
    name: 'BOUND_OWN',
    because: 'only an exclusive job waits before it runs again, and no simulated job is exclusive',
  },
  {
    name: 'EAGER',
    because:
      'its claim is about exclusive jobs, and no simulated job is exclusive; KILLS EAGER covers the claim about kills',
  },
  {
    name: 'KILLS TOMB_ALWAYS',
    because: 'tombstones are deleted with their session, so none are left at the end; counters.test.ts tests the rule',
  },
  { name: 'KILLS TOMB_STAYS', because: 'the same' },
  ...untoldOfResumption,
];
