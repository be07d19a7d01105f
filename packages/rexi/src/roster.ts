// The roster: the replicated list of the nodes that may hold logs of durable actors. These functions change, merge,
// hash and validate it, so that copies converge in any order.
// oxlint-disable-next-line no-restricted-imports -- a hash, not randomness
import { hash } from 'node:crypto';
import { isInteger, isObject } from '@muster/base';

/** The cluster's record of one log store on a node. */
export interface RosterEntry {
  /** The identity of the store. */
  readonly store: string;
  readonly node: string;
  /** Of two entries for one store, the one with the greater generation is the newer one. */
  readonly generation: number;
  /** `holds`: it may have logs. `drained`: it has given all of them away. `given-up` is final. */
  readonly state: (typeof states)[number];
  /** The kinds of actors whose logs it may have, sorted. Empty unless it `holds`. */
  readonly kinds: readonly string[];
  /** Grows when logs have left the store or arrived there. A store that has counted fewer is an older copy of itself. */
  readonly moves?: number;
  /**
   * The address at which a service has reached the node, so that a service that does not list it can find out whether it lives.
   */
  readonly address?: string;
}

/**
 * Which nodes may hold logs of durable actors, ordered by store. Nodes keep it, because a service that starts while a node is
 * unlisted has never heard of that node. Coordinators carry it from node to node.
 */
export type Roster = readonly RosterEntry[];

/** Within one generation, the later state wins. */
const states = ['drained', 'holds', 'given-up'] as const;

/**
 * Entries without kinds that are kept of each state, the newest first. A node that missed this many changes can bring back an entry
 * that says `holds`, which an operator then has to give up.
 */
const maxPast = 1_000;

/** Merges two rosters, in either order, and keeps the newest entry of each store. */
export function mergeRosters(one: Roster, other: Roster): Roster {
  const newest = new Map<string, RosterEntry>();
  for (const entry of [...one, ...other])
    newest.set(entry.store, mergeEntries(entry, newest.get(entry.store) ?? entry));
  const all = [...newest.values()].sort((a, b) => b.generation - a.generation || compareTexts(a.store, b.store));
  const past = states.flatMap((state) =>
    all.filter((entry) => entry.state === state && entry.kinds.length === 0).slice(0, maxPast),
  );
  return [...all.filter(({ kinds }) => kinds.length > 0), ...past].sort((a, b) => compareTexts(a.store, b.store));
}

/** The roster after a change; kinds are added. Returns the same roster if it says so already, or if the store was given up. */
export function changeRoster(roster: Roster, change: Omit<RosterEntry, 'generation'>): Roster {
  const known = roster.find((entry) => entry.store === change.store);
  const isSame =
    known?.state === change.state &&
    known.node === change.node &&
    (['moves', 'address'] as const).every((field) => (change[field] ?? known[field]) === known[field]);
  if (known?.state === 'given-up' || (isSame && change.kinds.every((kind) => known.kinds.includes(kind))))
    return roster;
  const generation = roster.reduce((max, entry) => Math.max(max, entry.generation), 0) + 1;
  return mergeRosters(roster, [{ ...change, generation }]);
}

/** The `store` of an entry which says that the node uses a shared store, while others still have logs of their own. */
export function sharedStoreOf(node: string): string {
  return `shared/${node}`;
}

const digests = { whole: new WeakMap<Roster, string>(), short: new WeakMap<Roster, string>() };

/** A hash by which rosters are compared without sending them. Without `isWhole`, `moves` and `address` do not count. */
export function digestOfRoster(roster: Roster, isWhole: boolean = true): string {
  const fields = ({ store, node, generation, state, kinds, moves = 0, address = '' }: RosterEntry): unknown =>
    [store, node, generation, state, kinds].concat(isWhole ? [moves, address] : []);
  const known = isWhole ? digests.whole : digests.short;
  const digest = known.get(roster) ?? hash('sha256', JSON.stringify(roster.map(fields)), 'base64');
  known.set(roster, digest);
  return digest;
}

export function isRoster(value: unknown): value is Roster {
  return Array.isArray(value) && value.every(isEntry);
}

function isEntry(value: unknown): boolean {
  const {
    store,
    node,
    generation,
    state,
    kinds,
    moves = 0,
    address = '',
  } = (isObject(value) ? value : {}) as Partial<RosterEntry>;
  const isNamed =
    Array.isArray(kinds) && [store, node, address, ...(kinds as unknown[])].every((name) => typeof name === 'string');
  return isNamed && isInteger(generation) && isInteger(moves) && states.some((known) => known === state);
}

/**
 * Merges two entries of one store. Their kinds are united, since two coordinators may each add a kind at the same time.
 */
function mergeEntries(a: RosterEntry, b: RosterEntry): RosterEntry {
  const { store, node, generation, state, address = a.address ?? b.address } = compare(a, b) > 0 ? a : b;
  const kinds = state === 'holds' ? [...new Set([...a.kinds, ...b.kinds])].sort() : [];
  const moves = Math.max(a.moves ?? 0, b.moves ?? 0);
  return { store, node, generation, state, kinds, ...(moves > 0 && { moves }), ...(address && { address }) };
}

function compare(a: RosterEntry, b: RosterEntry): number {
  return (
    Number(a.state === 'given-up') - Number(b.state === 'given-up') ||
    a.generation - b.generation ||
    states.indexOf(a.state) - states.indexOf(b.state) ||
    compareTexts(a.node, b.node) ||
    compareTexts(a.address ?? '', b.address ?? '')
  );
}

function compareTexts(a: string, b: string): number {
  return Number(a > b) - Number(a < b);
}
