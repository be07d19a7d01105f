// The actor directory: the live nodes of all copies of a service, read from a shared log, and the rule that assigns
// each actor to one of them. Has the format of that log's entries, and does no I/O.

import { rendezvous } from '@muster/rexi';
import { digestOf } from '../snapshots/snapshots.ts';

/** An open call from the handler that occupies the actor `from`. It waits until the actor `to` is free. */
export interface Wait {
  /** The number of its task. */
  readonly id: number;
  readonly from: string;
  readonly to: string;
  /** When it was made, in ms since the epoch. */
  readonly at: number;
}

/** One node's entry in the directory, which is also its lease. Fields are never reused. */
export interface Member {
  /** The version of the relay messages that the node reads. */
  readonly version: number;
  /** Identifies one incarnation of a node. */
  readonly address: string;
  /** The same for all nodes of one copy. */
  readonly copy: string;
  readonly node: string;
  /** The kinds of which it starts actors. */
  readonly kinds: readonly string[];
  /** The handlers of those kinds, as `kind.handler`, and what `precedenceOf` adds. */
  readonly handlers: readonly string[];
  /** The `version` of each kind that has one. Absent: the node is of 0.5, and gets no messages. */
  readonly versions?: Readonly<Record<string, number>>;
  /**
   * The digests (`markOf`) of the actors that still run on the node, although they have another home, or none. `many`:
   * too many to list.
   */
  readonly keeps: readonly string[] | 'many';
  readonly waits: readonly Wait[];
  /** Other nodes may remove it if it has not renewed for this many milliseconds. */
  readonly ms: number;
  /** When the node wrote this entry, in ms since the epoch. */
  readonly at: number;
  /** Processes that share this text can see each other. Absent: that is unknown. */
  readonly machine?: string | undefined;
  readonly pid: number;
}

/** The part of an entry that changes while its node runs. */
export type Claims = Pick<Member, 'kinds' | 'handlers' | 'versions' | 'keeps' | 'waits'>;

export const directoryLog = '/copies';

/** An entry of that log: a node joins or renews, or it has left or was removed. */
export type DirectoryEntry = Member | { readonly gone: string };

export interface ListedMember extends Omit<Member, 'keeps'> {
  readonly keeps: ReadonlySet<string> | 'many';
  /** The log position of the node's newest entry. */
  readonly position: number;
}

/** The fields of an actor that decide where it runs. */
export interface ActorIdentity {
  readonly kind: string;
  readonly key: string;
  /** The name of the node to which it is pinned. */
  readonly pin?: string | undefined;
}

export function kindOf(actor: string): string {
  return actor.slice(0, actor.indexOf('/'));
}

/** The short digest by which directory entries list an actor. */
export function markOf(actor: string): string {
  return digestOf(actor).slice(0, 12);
}

/**
 * The live nodes of all copies of a service, and which of them runs each actor. An actor's home follows from the member
 * list alone. The actor starts there once no other node can run it: each has written an entry since the home joined,
 * and so knows of it, and none lists the actor in `keeps`.
 */
export class ActorDirectory {
  readonly members: Map<string, ListedMember> = new Map();
  /**
   * The position of the last entry that may have moved actors between any two nodes, and not only to or from the node
   * of that entry.
   */
  reshuffledAt = 0;
  /** Whether a node is passed over because it lacks a handler. */
  #isNarrowed = false;
  /** By kind, then by copy. */
  readonly #hosts: Map<string, Map<string, ListedMember[]>> = new Map();

  /** Returns whether actors may have other homes now. */
  apply(entry: DirectoryEntry, position: number): boolean {
    if ('gone' in entry) return this.members.delete(entry.gone) && this.#changed(position);
    const before = this.members.get(entry.address);
    const keeps = entry.keeps === 'many' ? entry.keeps : new Set(entry.keeps);
    this.members.set(entry.address, { ...entry, keeps, position });
    const isSame = before?.kinds.join() === entry.kinds.join() && before.handlers.join() === entry.handlers.join();
    return !isSame && this.#changed(position);
  }

  /** The address of the actor's home. Within a copy, it is the node that its coordinator would choose. Undefined: no node has the kind. */
  homeOf({ kind, key, pin }: ActorIdentity): string | undefined {
    const [copies, name] = [this.#hostsOf(kind), `${kind}\0${key}`];
    const fits = ({ node }: ListedMember): boolean => pin === undefined || node === pin;
    const ranked = rendezvous([...copies.keys()], name).map((copy) => copies.get(copy) ?? []);
    const nodes = ranked.find((all) => all.some(fits))?.filter(fits) ?? ranked[0] ?? [];
    if (nodes.length < 2) return nodes[0]?.address;
    const [best] = rendezvous(
      nodes.map(({ node }) => node),
      name,
    );
    return nodes.findLast(({ node }) => node === best)?.address;
  }

  /** The address of the node that keeps the actor, or else of its home. */
  ownerOf(actor: ActorIdentity): string | undefined {
    return this.listedOwnerOf(`${actor.kind}/${actor.key}`, actor.pin) ?? this.homeOf(actor);
  }

  /** The address of the node that lists this actor in its `keeps`. */
  listedOwnerOf(name: string, pin?: string): string | undefined {
    let mark: string | undefined;
    for (const { address, node, keeps } of this.members.values()) {
      if (keeps === 'many' || keeps.size === 0 || (pin ?? node) !== node) continue;
      if (keeps.has((mark ??= markOf(name)))) return address;
    }
    return undefined;
  }

  /**
   * Extra names for a node's `handlers`: a mark of its version, and the handlers of lower versions. Nodes compare only
   * handlers, so this sends the actors of a kind to the highest version, which can read all stored states.
   */
  precedenceOf(kind: string, version: number, own: readonly string[]): string[] {
    const listed = new Set([`${kind}.version ${version}`]);
    for (const { versions = {}, handlers } of this.#having(kind)) {
      const lacked = handlers.filter((name) => name.startsWith(`${kind}.`) && !own.includes(name));
      if ((versions[kind] ?? 1) < version) for (const name of lacked) listed.add(name);
    }
    return [...listed].toSorted();
  }

  /**
   * Whether all other nodes that may run actors of the kind have written their `keeps` after the entry at `since` and
   * the last reshuffle.
   */
  hasHeardAll(self: string, kind: string, since: number): boolean {
    const first = Math.max(since, this.reshuffledAt + 1);
    for (const { address, kinds, keeps, position } of this.members.values())
      if (address !== self && (keeps === 'many' || (position < first && kinds.includes(kind)))) return false;
    return true;
  }

  #changed(position: number): true {
    const wasNarrowed = this.#isNarrowed;
    const kinds = new Set([...this.members.values()].flatMap((member) => member.kinds));
    this.#isNarrowed = [...kinds].some((kind) => this.#fittest(kind).length < this.#having(kind).length);
    if (wasNarrowed || this.#isNarrowed) this.reshuffledAt = position;
    this.#hosts.clear();
    return true;
  }

  #having(kind: string): ListedMember[] {
    return [...this.members.values()].filter(({ kinds }) => kinds.includes(kind));
  }

  /**
   * The nodes that have every handler of the kind, and so can serve all callers during a deployment. If there are none,
   * all nodes with the kind.
   */
  #fittest(kind: string): ListedMember[] {
    const all = this.#having(kind);
    const handlersOf = ({ handlers }: ListedMember): string[] => handlers.filter((name) => name.startsWith(`${kind}.`));
    const known = new Set(all.flatMap(handlersOf));
    const complete = all.filter((member) => handlersOf(member).length === known.size);
    return complete.length > 0 ? complete : all;
  }

  #hostsOf(kind: string): ReadonlyMap<string, ListedMember[]> {
    let copies = this.#hosts.get(kind);
    if (copies !== undefined) return copies;
    this.#hosts.set(kind, (copies = new Map()));
    for (const member of this.#fittest(kind)) copies.set(member.copy, [...(copies.get(member.copy) ?? []), member]);
    return copies;
  }
}
