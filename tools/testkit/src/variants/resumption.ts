// Repeats the experiments of the formal model of session resumption on the real code (`muster-sim --variants`).
import type { FaultKind } from '../faults/fault.ts';
import * as lacking from './lacking.ts';
import { without } from './lacking.ts';
import type { Untold, Variant } from './variant.ts';

const lost: readonly FaultKind[] = ['reset', 'half-open', 'hold', 'partition', 'cut-off'];
const dies: readonly FaultKind[] = ['kill-coordinator', 'kill-guardian'];

const noGap = { claim: 'no_gap', rules: ['noNeedlessEnd', 'rowsArePrefix'], faults: lost } as const;
const once = { claim: 'once', rules: ['noNeedlessEnd', 'rowsArePrefix', 'startsOnce'], faults: lost } as const;
const clean = { claim: 'clean', rules: ['oneLinkPerSession'], faults: lost } as const;
const barred = { claim: 'barred', rules: ['noOrphans', 'orphansEndAtOnce', 'downEnds', 'nothingLeft'] } as const;
const goesOn = { claim: 'goes_on', rules: ['coreLives'], mode: 'liveness' } as const;

/** The protocol variants of the formal model of session resumption, under its names. */
export const variantsOfResumption: readonly Variant[] = [
  { name: 'FORGET', ...noGap, outcome: 'fails', take: without('frame-forgotten-on-resume') },
  { name: 'FROM_ACK', ...once, outcome: 'fails', take: without('frame-sent-twice-on-resume') },
  { name: 'NO_DESTROY', ...clean, outcome: 'fails', take: without('two-links-at-once') },
  {
    name: 'FENCED_GOES FENCE',
    ...barred,
    outcome: 'fails',
    faults: [...lost, ...dies],
    ending: 'kill',
    take: without('fence-spares-the-unlinked'),
  },
  {
    name: 'EXPIRED_GOES LEASE',
    ...barred,
    outcome: 'fails',
    faults: [...lost, ...dies],
    ending: 'lose',
    take: without('lease-stops-without-a-link'),
  },
  {
    name: 'NO_NEW FENCE',
    ...goesOn,
    outcome: 'fails',
    faults: ['stall-coordinator'],
    take: lacking.stallIsNotSaid,
  },
  {
    name: 'ANY_ORDER',
    ...goesOn,
    outcome: 'holds',
    because:
      'a coordinator dials again if its link was replaced by an older one, but the model has a fixed number of links',
    faults: lost,
    take: lacking.newestLinkIsTheLastHeard,
  },
];

/** The variants of this model that cannot be simulated. */
export const untoldOfResumption: readonly Untold[] = [
  {
    name: 'NO_DESTROY NO_NUMBERS',
    because: 'a channel only reads one link, so it never gets a frame twice and would not need the numbers',
  },
  {
    name: 'READ_LATER',
    because: 'a session moves within one turn, so nothing is read between its message and the end of the older link',
  },
  { name: 'READ_LATER NO_NUMBERS', because: 'the same' },
];
