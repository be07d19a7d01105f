// oxlint-disable-next-line no-restricted-imports -- a hash, not randomness
import { hash } from 'node:crypto';
import { isInteger, isObject } from '@muster/base';

/** What the cluster remembers of one log store on a node. */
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
}

/**
 * Which nodes may hold logs of durable actors, ordered by store. Nodes keep it, because a service that starts while a node is
 * unlisted has never heard of that node. Coordinators carry it from node to node.
 */
export type Roster = readonly RosterEntry[];

/** Within one generation, the later state wins. */
const states = ['drained', 'holds', 'given-up'] as const;

/**
 * Entries without kinds that are kept of each state, the newest first. A node that missed so many changes can bring back an entry
 * that says `holds`, which an operator then has to give up.
 */
const maxPast = 1_000;

/** The newest entry of each store. The order of the two does not matter. */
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
  const isSame = known?.state === change.state && known.node === change.node;
  if (known?.state === 'given-up' || (isSame && change.kinds.every((kind) => known.kinds.includes(kind))))
    return roster;
  const generation = roster.reduce((max, entry) => Math.max(max, entry.generation), 0) + 1;
  return mergeRosters(roster, [{ ...change, generation }]);
}

const digests: WeakMap<Roster, string> = new WeakMap();

/** Equal for equal rosters, so that they need not travel. */
export function digestOfRoster(roster: Roster): string {
  const fields = ({ store, node, generation, state, kinds }: RosterEntry): unknown => [
    store,
    node,
    generation,
    state,
    kinds,
  ];
  const digest = digests.get(roster) ?? hash('sha256', JSON.stringify(roster.map(fields)), 'base64');
  digests.set(roster, digest);
  return digest;
}

export function isRoster(value: unknown): value is Roster {
  return Array.isArray(value) && value.every(isEntry);
}

function isEntry(value: unknown): boolean {
  const { store, node, generation, state, kinds } = (isObject(value) ? value : {}) as Partial<RosterEntry>;
  const isNamed =
    Array.isArray(kinds) && [store, node, ...(kinds as unknown[])].every((name) => typeof name === 'string');
  return isNamed && isInteger(generation) && states.some((known) => known === state);
}

/** Two coordinators may each add a kind at the same time. */
function mergeEntries(a: RosterEntry, b: RosterEntry): RosterEntry {
  const { store, node, generation, state } = compare(a, b) > 0 ? a : b;
  const kinds = state === 'holds' ? [...new Set([...a.kinds, ...b.kinds])].sort() : [];
  return { store, node, generation, state, kinds };
}

function compare(a: RosterEntry, b: RosterEntry): number {
  return (
    Number(a.state === 'given-up') - Number(b.state === 'given-up') ||
    a.generation - b.generation ||
    states.indexOf(a.state) - states.indexOf(b.state) ||
    compareTexts(a.node, b.node)
  );
}

function compareTexts(a: string, b: string): number {
  return Number(a > b) - Number(a < b);
}
