// Chooses the node of an actor (its home) by rendezvous hashing, for the coordinator. Also validates actor names, and
// builds the request part that addresses an actor.

import { anything, checkOptions, ClusterError, shown } from '@muster/base';
import type { ValueCodec } from '@muster/rexi';
import { rendezvous } from '@muster/rexi';
import type { ActorName, PartSpec, RequestTarget } from '@muster/coordinator';

/** A node, as far as it matters for the placement of actors. */
export interface ActorHost {
  /** Its address until it has reported its name. */
  readonly name: string;
  readonly address: string;
  readonly state: string;
  readonly jobs: ReadonlyMap<string, unknown>;
  /** When it was started, on the coordinator's clock. Absent: long ago. */
  readonly bornAt?: number | undefined;
  /** Since when this coordinator has reached it. Absent: from the beginning. */
  readonly upAt?: number | undefined;
  /** It has drained, and was not reached since. */
  readonly hasLeft?: boolean;
  /** Why it is not up, if that is known. */
  readonly trouble?: unknown;
  readonly session?: { readonly number: number; readonly channel?: unknown };
}

/**
 * The age in ms from which a node that joins an older cluster gets actors. Coordinators learn of it at different
 * moments, and an actor would run twice if some of them chose the new node and others the old one.
 */
export const settling = 60_000;

/** Maximum length of a key in bytes. Nodes reject longer ones. */
const maxKeyBytes = 512;
/** The maximum bytes of a sender's name in an address. */
const maxFromBytes = 200;

/**
 * Checks the names of the options. `checkActorName` checks the value of `node`.
 * @throws ClusterError `bad_options` for an unknown option
 */
export function checkActorOptions(options: Pick<ActorName, 'node'>): void {
  checkOptions(options, { node: anything }, { of: 'actor' });
}

/** @throws ClusterError `bad_options` */
export function checkActorName({ kind, key, node }: ActorName): void {
  const invalid = (what: string, value: unknown): ClusterError =>
    new ClusterError('bad_options', `${what}; got ${shown(value)}.`);
  if (typeof kind !== 'string' || !/^[^./]+$/.test(kind))
    throw invalid('The kind of an actor must be the name of its export', kind);
  if (typeof key !== 'string' || key === '') throw invalid('The key of an actor must be a string', key);
  if (Buffer.byteLength(key) > maxKeyBytes)
    throw invalid(`The key of an actor may have at most ${maxKeyBytes} bytes`, Buffer.byteLength(key));
  if (node !== undefined && (typeof node !== 'string' || node === ''))
    throw invalid("The node of an actor must be a node's name", node);
}

/**
 * Returns the actor's node: among the reachable nodes with this kind, the first by rendezvous hashing. Coordinators
 * that see the same nodes agree. If no node fits, it chooses among all, and that node's error explains the problem.
 */
export function homeOf({ kind, key, node }: ActorName, nodes: readonly ActorHost[], now: number = Infinity): string {
  if (node !== undefined) return node;
  // The kind decides, not the handler, because all messages of an actor must reach the same node.
  const isFit = ({ state, jobs }: ActorHost): boolean =>
    (state === 'up' || state === 'suspect') && kindsOf(jobs).has(kind);
  const fit = settled(nodes.filter(isFit), now);
  // A draining node may still have the actor, and its refusal lets the message wait for whichever node comes back.
  const some = fit.length > 0 ? fit : nodes.filter(({ state, jobs }) => state === 'draining' && hasKind(jobs, kind));
  // A node that answers can say that the kind is unknown, unless one that is away may have it.
  const up =
    some.length > 0 || nodes.some((host) => mayRun(host, kind)) ? some : nodes.filter(({ state }) => state === 'up');
  const names = (up.length > 0 ? up : nodes).map(({ name }) => name);
  return rendezvous(names, `${kind}\0${key}`)[0] as string;
}

/** Nodes that came within this many milliseconds count as having come together. */
const togetherMs = 250;

/**
 * The other nodes on which another service may have left the actor: those that drain, and those that were its home before a later node came.
 * A node comes when it starts, or when it is listed or reached again.
 */
export function formerHomes({ kind, key }: ActorName, home: string, nodes: readonly ActorHost[]): string[] {
  const others = nodes.filter(({ name, jobs }) => name !== home && hasKind(jobs, kind));
  const found = others.filter(({ state }) => state === 'draining').map(({ name }) => name);
  const present = nodes.find(({ name }) => name === home);
  for (const time of ['bornAt', 'upAt'] as const) {
    let came = present?.[time] ?? -Infinity;
    const isEarlier = (node: ActorHost): boolean => (node[time] ?? -Infinity) < came - togetherMs;
    const earlier = new Map(
      others.filter((node) => node.state === 'up' && isEarlier(node)).map((node) => [node.name, node]),
    );
    for (const name of rendezvous([...earlier.keys()], `${kind}\0${key}`)) {
      const node = earlier.get(name) as ActorHost;
      // A node that came later than a better ranked one has never been the actor's home.
      if (!isEarlier(node)) continue;
      found.push(name);
      came = node[time] ?? -Infinity;
    }
  }
  return found;
}

/** Whether a node runs actors of this kind. */
export function hasKind(jobs: ActorHost['jobs'], kind: string): boolean {
  return kindsOf(jobs).has(kind);
}

/** Whether a node runs actors of any kind. */
export function hasActors({ jobs }: ActorHost): boolean {
  const all = kindsOf(jobs);
  return all.size > Number(all.has(''));
}

/** Whether a node runs this kind, or has not yet said which jobs it has. */
export function mayRun({ jobs }: ActorHost, kind: string): boolean {
  return jobs.size === 0 || hasKind(jobs, kind);
}

/** The nodes that may get actors: those older than `settling`, and those that started together with the oldest node. */
function settled(nodes: readonly ActorHost[], now: number): readonly ActorHost[] {
  const bornAt = (host: ActorHost): number => host.bornAt ?? -Infinity;
  const oldest = nodes.reduce((first, host) => Math.min(first, bornAt(host)), Infinity);
  return nodes.filter((host) => bornAt(host) < Math.max(oldest + settling, now - settling) || bornAt(host) === oldest);
}

const kinds: WeakMap<ReadonlyMap<string, unknown>, ReadonlySet<string>> = new WeakMap();

/** The actor kinds of a node. A node reports its jobs once per session. */
export function kindsOf(jobs: ReadonlyMap<string, unknown>): ReadonlySet<string> {
  const known = kinds.get(jobs);
  if (known !== undefined) return known;
  const found = new Set(Array.from(jobs.keys(), (job) => job.slice(0, Math.max(0, job.lastIndexOf('.')))));
  kinds.set(jobs, found);
  return found;
}

/** Adds an idempotency key to a target. The key travels in the address. */
export function withKey(
  target: RequestTarget,
  name: ActorName,
  identity: {
    readonly idempotencyKey: string;
    readonly serial?: readonly [from: string, number: number];
    readonly keepsFailed?: boolean | undefined;
  },
  codec: ValueCodec,
): RequestTarget {
  const value = codec.pack({ actor: name.key, ...identity, ...routingOf(name) });
  return { ...target, parts: target.parts.map((part) => ({ ...part, value })) };
}

/** The part of a request to an actor. It has a single node, because another node would start a second actor. */
export function actorPart(name: ActorName, home: string, codec: ValueCodec): PartSpec {
  const { key, joins } = name;
  const part = { shard: key, value: codec.pack({ actor: key, ...routingOf(name) }), nodes: [home] };
  return joins ? { ...part, joins } : part;
}

function routingOf({ joins, node, from }: ActorName): object | undefined {
  if (joins) return { joins };
  if (node !== undefined) return { pinned: true };
  return from !== undefined && Buffer.byteLength(from) <= maxFromBytes ? { from } : undefined;
}
