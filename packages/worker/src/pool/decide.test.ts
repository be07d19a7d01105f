import { describe, expect, it } from 'vitest';
import type { Decision, Occasion, PrefetchState } from './decide.ts';
import { decide } from './decide.ts';
import type { PoolRequest } from './requests.ts';
import type { Entry, EntryState, Limits } from './entries.ts';

const owner = { incarnation: 'a', spawnKey: '' };
const fn = { ...owner, kind: 'function', name: 'sum' } as const;
const generator = {
  ...owner,
  kind: 'generator',
  name: 'rows',
  isRead: false,
  isFinite: false,
  mayRequest: false,
} as const;
const finite = { ...generator, isRead: true, isFinite: true };
const shared = { ...owner, kind: 'shared' } as const;
const stranger = { ...shared, incarnation: 'b' };
const download = { ...shared, group: () => 1 };
const actor = { ...owner, kind: 'actor', incarnation: 'actor', willOffer: () => false } as const;
const builtin = { ...actor, kind: 'builtin', incarnation: 'runs' } as const;
const patient = { ...actor, waitsForOffers: true };

function entry(state: EntryState, more: Partial<Entry> = {}): Entry {
  const idle = { aborted: 0, leaving: false, suspended: 0, offered: false };
  return { state, spawnKey: '', acceptsJobs: true, verdict: undefined, idleSince: 0, ...idle, ...more };
}

function sharing(incarnation: string, tasks: number, more?: Partial<Entry>): Entry {
  return entry({ is: 'shared', incarnation, tasks, retired: false }, more);
}

function streaming(group: number, tasks: number, incarnation = 'a'): Entry {
  return entry({ is: 'shared', incarnation, tasks, group, retired: false });
}

const spare = entry({ is: 'spare' });
const used = { ...spare, hasRunJobs: true };
const lowered = { ...spare, isLowered: true };
const warm = { ...used, warmFor: 'rows' };
const running = entry({ is: 'exclusive', parks: false });
const parked = entry({ is: 'exclusive', parks: true });
const read = entry({ is: 'exclusive', parks: true, isRead: true });
const justBegun = entry({ is: 'exclusive', parks: true, isNew: true });
const idle = sharing('a', 0);
const light = sharing('a', 1);
const heavy = sharing('a', 5);
const otherIdle = sharing('b', 0);
const sibling = streaming(1, 3);
const feed = streaming(2, 1);
const crowd = streaming(3, 9);
const aborting = sharing('a', 1, { aborted: 1 });
const withActor = sharing('cart', 1, { willOffer: () => false });
const soonOffered = sharing('cart', 1, { willOffer: () => true });
const withBuiltin = sharing('runs', 1, { willOffer: () => false, isBuiltin: true });

/** With these, the node has capacity for one more executor. */
const three = [parked, parked, parked];
const allActors = [withActor, withActor, withActor, withActor];
const saturated: PrefetchState = { open: 2, processors: 2, isShort: false, hasQueue: false };

const take = (taken: Entry): Decision<Entry> => ({ do: 'take', entry: taken });
const wait = { do: 'wait', for: 'executor' } as const;
const held = { do: 'wait', for: 'resources' } as const;
const follow = { do: 'wait', for: 'prefetch' } as const;
const full = { do: 'refuse', because: 'full' } as const;

/** How the pool differs from one that has no waiting requests, and enough processors and memory. */
interface Facts {
  readonly occasion?: Occasion;
  readonly limits?: Limits;
  readonly waiting?: readonly PoolRequest[];
  readonly withMemory?: readonly Entry[];
  readonly prefetch?: PrefetchState;
  readonly busy?: true;
  readonly promised?: true;
  readonly overQuota?: true;
  readonly broken?: true;
  readonly tight?: true;
}

type Case = [name: string, request: PoolRequest, entries: readonly Entry[], facts: Facts, expected: Decision<Entry>];

// prettier-ignore
const cases: Record<string, Case[]> = {
  'A new function': [
    ['takes a spare', fn, [parked, spare], {}, take(spare)],
    ['prefers a spare with the normal priority', fn, [lowered, used], {}, take(used)],
    ['takes a lowered spare if there is no other', fn, [lowered], {}, take(lowered)],
    ['ignores a spare that accepts no jobs', fn, [{ ...spare, acceptsJobs: false }], {}, wait],
    ['ignores a spare with other spawn limits', fn, [{ ...spare, spawnKey: 'small' }], {}, wait],
    ['leaves a spare to the requests that waited for it', fn, [spare], { promised: true }, wait],
    ['waits for a new executor while there is capacity', fn, three, {}, wait],
    ['is refused if a generator will take the last executor', fn, three, { waiting: [generator] }, full],
    ['waits behind a function', fn, three, { waiting: [fn] }, wait],
    ['waits behind a generator that is read', fn, three, { waiting: [finite] }, wait],
    ['does not count a waiting built-in actor', fn, three, { waiting: [builtin] }, wait],
    ['is refused if all executors may park', fn, [...three, parked], {}, full],
    ['is refused beside a generator that has just begun', fn, [...three, justBegun], {}, full],
    ['waits for a running function', fn, [...three, running], { waiting: [generator, generator] }, wait],
    ['waits for a generator that is read', fn, [...three, read], {}, wait],
    ['waits for jobs that were all aborted', fn, [...three, { ...aborting, leaving: true }], {}, wait],
    ['does not count a parent that waits for its children', fn, [...three, { ...parked, suspended: 1 }], {}, wait],
    ['evicts an idle shared executor', fn, [parked, parked, running, otherIdle], {}, { ...wait, evict: otherIdle }],
    ['evicts no shared executor with tasks', fn, [...three, light], {}, full],
    ['gets an extra executor if actors have all', fn, allActors, {}, wait],
    ['waits for a processor beside a spare', fn, [spare], { busy: true }, held],
    ['waits for memory if it fits into no spare', fn, [running, spare], { withMemory: [running] }, held],
    ['takes the spare into which it fits', fn, [spare, used], { withMemory: [used] }, take(used)],
    ['is refused if no executor can start', fn, [], { broken: true }, { do: 'refuse', because: 'cannotStart' }],
    ['takes a spare even if no other executor can start', fn, [spare], { broken: true }, take(spare)],
    ['evicts even if no executor can start', fn, [...three, idle], { broken: true }, { do: 'refuse', because: 'cannotStart', evict: idle }],
  ],
  'A new function whose flow is prefetched': [
    ['ignores a spare if prefetching uses all processors', fn, [spare], { prefetch: saturated }, follow],
    ['takes a spare if a processor is left', fn, [spare], { prefetch: { ...saturated, open: 1, isShort: true } }, take(spare)],
    ['is sent at once if it is short', fn, [], { prefetch: { ...saturated, isShort: true } }, { ...follow, prefetch: true }],
    ['is also sent while it lacks a processor', fn, [], { busy: true, prefetch: { ...saturated, open: 1, isShort: true } }, { ...held, prefetch: true }],
    ['does not overtake its flow', fn, [], { prefetch: { ...saturated, isShort: true, hasQueue: true } }, follow],
  ],
  'A new generator': [
    ['takes a spare while the processors are taken', generator, [spare], { busy: true }, take(spare)],
    ['waits for a processor if it is finite', finite, [spare], { busy: true }, held],
    ['prefers the spare that it has warmed up if it is finite', finite, [spare, warm], {}, take(warm)],
    ['takes the oldest spare otherwise', generator, [spare, warm], {}, take(spare)],
    ['waits for one that has just begun', generator, [...three, justBegun], {}, wait],
    ['waits behind another one', generator, three, { waiting: [generator] }, wait],
    ['is refused beside parked ones', generator, [...three, parked], {}, full],
  ],
  'A new shared job': [
    ['joins the least loaded executor of its incarnation', shared, [heavy, light, otherIdle], {}, take(light)],
    ['adds a spare while more shared executors are allowed', shared, [light, spare], {}, take(spare)],
    ['prefers an idle shared executor to a spare', shared, [light, idle, spare], {}, take(idle)],
    ['uses no more shared executors than allowed', shared, [heavy, light, idle, spare], {}, take(light)],
    ['leaves a spare beyond the maximum to others', shared, [...three, light, spare], {}, take(light)],
    ['joins its executor whatever others wait for', shared, [light], { busy: true, promised: true }, take(light)],
    ['leaves one executor free on request', { ...shared, leavesOneFree: true }, [light, spare], { limits: { executors: 2, shared: 8 } }, take(light)],
    ['leaves no more than one free', { ...shared, leavesOneFree: true }, [light, spare], { limits: { executors: 3, shared: 8 } }, take(spare)],
    ['leaves none free if the node has only one', { ...shared, leavesOneFree: true }, [spare], { limits: { executors: 1, shared: 8 } }, take(spare)],
    ['avoids an aborted job', shared, [aborting, heavy], {}, take(heavy)],
    ['takes a spare in place of an executor with an aborted job', shared, [aborting, spare], { limits: { executors: 4, shared: 1 } }, take(spare)],
    ['waits for the end of an aborted job of its incarnation', shared, [...three, aborting], {}, wait],
    ['does not wait for that of another incarnation', stranger, [...three, aborting], {}, full],
    ['waits for another incarnation whose jobs were all aborted', stranger, [...three, { ...aborting, leaving: true }], {}, wait],
    ['waits for a running function', shared, [...three, running], {}, wait],
    ['joins no retired executor', shared, [entry({ is: 'shared', incarnation: 'a', tasks: 1, retired: true })], {}, wait],
    ['needs no further executor beside waiting jobs of its incarnation', shared, three, { waiting: [shared, shared] }, wait],
  ],
  'A new generator without an isolation': [
    ['takes a spare beside another request', download, [feed, spare], {}, take(spare)],
    ['takes an idle executor beside another request', download, [feed, idle, spare], {}, take(idle)],
    ['waits for a new process beside another request', download, [feed], {}, wait],
    ['waits for one beside shared jobs too', download, [light], {}, wait],
    ['is not joined by a shared job while there is capacity', shared, [feed], {}, wait],
    ['is joined by one on a full node', shared, [...three, feed], {}, take(feed)],
    ['joins a part of its request', download, [feed, sibling], { limits: { executors: 8, shared: 2 } }, take(sibling)],
    ['adds a spare for the parts of its request', download, [sibling, spare], {}, take(spare)],
    ['leaves half of the executors to calls', download, [crowd, feed, idle, spare], {}, take(feed)],
    ['leaves half of what actors leave', download, [withActor, feed, spare], {}, take(feed)],
    ['counts the generators of other clients', download, [feed, streaming(2, 1, 'b'), spare], {}, take(feed)],
    ['gets the first executor of its client in any case', { ...download, incarnation: 'b' }, [feed, crowd, spare], {}, take(spare)],
    ['has eight processes for each processor at most', download, [...Array<Entry>(8).fill(feed), spare], { limits: { executors: 64, shared: 1 } }, take(feed)],
    ['shares while calls have all other executors', download, [running, running, running, feed], {}, take(feed)],
    ['shares if calls may need the memory', download, [feed, spare], { tight: true }, take(feed)],
    ['shares with generators rather than other jobs', download, [light, crowd], { tight: true }, take(crowd)],
    ['shares if no executor can start', download, [feed], { broken: true }, take(feed)],
    ['leaves calls their extra executor beside actors', fn, [withActor, feed, crowd, sibling], {}, wait],
  ],
  'A new actor': [
    ['takes only a spare that has run no job', actor, [used, spare], {}, take(spare)],
    ['gets no spare once actors have the maximum', actor, [...allActors, spare], { waiting: [fn] }, full],
    ['waits behind a function otherwise', actor, three, { waiting: [fn] }, wait],
    ['does not wait for an offer that is only likely', actor, [...three, soonOffered], {}, full],
    ['waits for such an offer on request', patient, [...three, soonOffered], {}, wait],
    ['waits for that of a waiting actor too', patient, [...three, parked], { waiting: [{ ...actor, willOffer: () => true }] }, wait],
    ['is refused if no actor will offer its executor', patient, [...three, withActor], {}, full],
  ],
  'A new built-in actor': [
    ['joins the one executor of its owner', builtin, [withBuiltin, spare], {}, take(withBuiltin)],
    ['waits for a new executor on a full node', builtin, [...three, parked], {}, wait],
    ['is refused beyond the quota', builtin, [spare], { overQuota: true }, { do: 'refuse', because: 'quota' }],
  ],
  'A waiting request': [
    ['takes a promised spare', fn, [spare], { occasion: 'serve', promised: true }, take(spare)],
    ['stays held while the processors are taken', fn, [spare], { occasion: 'serve', busy: true }, held],
    ['is not refused while others are served', fn, [...three, parked], { occasion: 'serve' }, wait],
    ['of an actor gets no spare once actors have the maximum', actor, [...allActors, spare], { occasion: 'serve' }, wait],
    ['of a built-in actor is served in their round', builtin, [spare], { occasion: 'builtins' }, take(spare)],
    ['of another actor skips that round', actor, [spare], { occasion: 'builtins' }, wait],
    ['of a call is served in the round of calls', shared, [spare], { occasion: 'calls' }, take(spare)],
    ['of an actor skips that round', builtin, [spare], { occasion: 'calls' }, wait],
    ['of an actor is served in the round of actors', actor, [spare], { occasion: 'actors' }, take(spare)],
    ['of a call skips that round', fn, [spare], { occasion: 'actors' }, wait],
    ['of an actor evicts a used spare on a full node', actor, [...three, used], { occasion: 'serve' }, { ...wait, evict: used }],
    ['of an actor is unblocked in the same way', actor, [...three, used], { occasion: 'unblock' }, { ...wait, evict: used }],
    ['evicts no spare while there is capacity', actor, [used], { occasion: 'unblock' }, wait],
    ['evicts no spare while an executor ends', actor, [parked, parked, entry({ is: 'ending' }), used], { occasion: 'unblock' }, wait],
    ['of a stream evicts a spare with other spawn limits', { ...generator, spawnKey: 'small' }, [...three, used], { occasion: 'serve' }, { ...wait, evict: used }],
    ['of a stream leaves that spare to an older call', { ...generator, spawnKey: 'small' }, [...three, spare], { occasion: 'serve', waiting: [fn] }, wait],
    ['passes a review behind a stream that waits for its turn', fn, [...three, entry({ is: 'starting' })], { occasion: 'review', waiting: [download] }, wait],
    ['passes a review while a stream takes its turn', fn, [...three, { ...feed, isTakingTurn: true }], { occasion: 'review' }, wait],
    ['of a call evicts no spare', fn, [...three, used], { occasion: 'unblock' }, wait],
    ['is refused in a review if no executor will be free', fn, [...three, parked], { occasion: 'review', busy: true }, full],
    ['passes a review if one will', fn, [...three, running], { occasion: 'review' }, wait],
  ],
};

describe.each(Object.entries(cases))('%s', (_situation, table) => {
  it.each(table)('%s', (_name, request, entries, facts, expected) => {
    const { occasion = 'arrival', limits = { executors: 4, shared: 2 }, waiting = [], withMemory = entries } = facts;
    const decision = decide(request, {
      occasion,
      limits,
      entries,
      areSparesPromised: facts.promised === true,
      prefetch: facts.prefetch,
      waiting: () => waiting,
      areProcessorsTaken: () => facts.busy === true,
      entriesWithMemory: () => withMemory,
      freeCapacity: () => limits.executors - entries.length,
      hasMemoryForGenerators: () => facts.tight !== true,
      exceedsQuota: () => facts.overQuota === true,
      cannotStart: () => facts.broken === true,
    });
    expect(decision).toEqual(expected);
  });
});
