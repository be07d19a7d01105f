// Decides from the lists of service discovery which nodes a coordinator adds, retires and forgets. `MemberList` is
// pure; `Members` performs its effects.
import { authorityOf } from '@muster/rexi';

/** The addresses of each node of a list, at least one per node. */
export type NodeList = readonly (readonly string[])[];

/** A node from a source of lists. */
export interface Member {
  readonly addresses: readonly string[];
  /** Whether the latest list contains it. */
  readonly isListed: boolean;
}

/**
 * The state of a member's session. `busy`: it has jobs, objects or actor links of this coordinator. `idle`: it has a
 * session without any of them. `down`: it has no session. `left`: it has none because the node ended it.
 */
export type MemberActivity = 'busy' | 'idle' | 'down' | 'left';

export type MemberEffect =
  | { readonly do: 'add'; readonly member: Member }
  /** The list contains other addresses for it. */
  | { readonly do: 'readdress'; readonly member: Member }
  /** It gets no new jobs. */
  | { readonly do: 'retire'; readonly member: Member }
  /** It is listed again and gets jobs again. */
  | { readonly do: 'restore'; readonly member: Member }
  | { readonly do: 'forget'; readonly member: Member };

/** How long a node must be missing from all lists before anything happens, in ms. */
export const maxAbsenceMs = 60_000;
/** How long more than half of the nodes must be missing before the list is accepted, in ms. */
export const doubtMs = 300_000;

interface MemberState {
  addresses: readonly string[];
  isListed: boolean;
  /** Since when it has been missing from all lists, and since when it has had no session. */
  absentSince: number;
  downSince: number | undefined;
  isRetired: boolean;
}

/**
 * Decides which nodes a coordinator knows. A list may be late, incomplete, empty, outdated or unordered, so a missing
 * entry alone never removes a node that answers. A missing node without a session is forgotten after a minute. One with
 * a session gets no new jobs after a minute, and is forgotten when nothing is left there.
 */
export class MemberList {
  readonly #members: Set<MemberState> = new Set();
  /** Members by each of their addresses in a normalised form. */
  readonly #byAuthority: Map<string, MemberState> = new Map();
  #listed = 0;
  /** Set while lists lack more than half of these members, which the last accepted list contained. */
  #suspicion: { readonly since: number; readonly listed: readonly MemberState[] } | undefined;
  /** Whether the last list was accepted. */
  #isSure = true;

  get members(): readonly Member[] {
    return [...this.#members];
  }

  /** Whether time alone can change something. Then `check` must be called regularly. */
  get hasAbsent(): boolean {
    return this.#listed < this.#members.size;
  }

  /** A complete list has arrived. An empty one is ignored. */
  take(list: NodeList, now: number): MemberEffect[] {
    if (list.length === 0) return this.failed();
    const before = this.#suspicion?.listed ?? [...this.#members].filter(({ isListed }) => isListed);
    const effects: MemberEffect[] = [];
    const named = new Set<MemberState>();
    for (const addresses of list) {
      const known = this.#find(addresses, named);
      const entry = known ?? this.#add(addresses);
      named.add(entry);
      if (known === undefined) effects.push({ do: 'add', member: entry });
      else effects.push(...this.#listAgain(entry, addresses));
    }
    this.#isSure = this.#isBelievable(before, named, now);
    if (this.#isSure) this.#markAbsent(named, now);
    return effects;
  }

  /** The source failed or returned no node. That says nothing about any member. */
  failed(): MemberEffect[] {
    this.#isSure = false;
    return [];
  }

  /** Checks members after some time has passed. */
  check(now: number, activityOf: (member: Member) => MemberActivity): MemberEffect[] {
    if (!this.#isSure || !this.hasAbsent) return [];
    return [...this.#members].flatMap((entry) =>
      entry.isListed ? [] : this.#checkAbsent(entry, now, activityOf(entry)),
    );
  }

  /** The member is the same node as another one. */
  drop(member: Member): void {
    const entry = member as MemberState;
    if (!this.#members.delete(entry)) return;
    if (entry.isListed) this.#listed -= 1;
    this.#unindex(entry);
  }

  /** The node of `member` was found at the addresses of `found`, which is then no separate member. */
  merge(member: Member, found: Member): void {
    const entry = member as MemberState;
    this.drop(found);
    this.#list(entry);
    this.#readdress(entry, found.addresses);
  }

  #find(addresses: readonly string[], named: ReadonlySet<MemberState>): MemberState | undefined {
    for (const address of addresses) {
      const entry = this.#byAuthority.get(authorityOf(address));
      if (entry !== undefined && !named.has(entry)) return entry;
    }
    return undefined;
  }

  #add(addresses: readonly string[]): MemberState {
    const entry = { addresses: [], isListed: true, absentSince: 0, downSince: undefined, isRetired: false };
    this.#members.add(entry);
    this.#listed += 1;
    this.#readdress(entry, addresses);
    return entry;
  }

  #listAgain(entry: MemberState, addresses: readonly string[]): MemberEffect[] {
    const effects: MemberEffect[] = [];
    if (entry.isRetired) effects.push({ do: 'restore', member: entry });
    this.#list(entry);
    const before = new Set(entry.addresses);
    if (before.size === addresses.length && addresses.every((address) => before.has(address))) return effects;
    this.#readdress(entry, addresses);
    return [...effects, { do: 'readdress', member: entry }];
  }

  #list(entry: MemberState): void {
    if (!entry.isListed) this.#listed += 1;
    entry.isListed = true;
    entry.isRetired = false;
    entry.downSince = undefined;
  }

  #readdress(entry: MemberState, addresses: readonly string[]): void {
    this.#unindex(entry);
    entry.addresses = addresses;
    for (const address of addresses) this.#byAuthority.set(authorityOf(address), entry);
  }

  #unindex(entry: MemberState): void {
    for (const address of entry.addresses) {
      const authority = authorityOf(address);
      if (this.#byAuthority.get(authority) === entry) this.#byAuthority.delete(authority);
    }
  }

  /** A source that loses most nodes at once probably has an error, so its list is only accepted after five minutes. */
  #isBelievable(before: readonly MemberState[], named: ReadonlySet<MemberState>, now: number): boolean {
    const missing = before.filter((entry) => !named.has(entry)).length;
    const isMost = missing > before.length / 2;
    const since = this.#suspicion?.since ?? now;
    const isDoubtful = isMost && now - since < doubtMs;
    this.#suspicion = isDoubtful ? { since, listed: before } : undefined;
    return !isDoubtful;
  }

  #markAbsent(named: ReadonlySet<MemberState>, now: number): void {
    for (const entry of this.#members) {
      if (!entry.isListed || named.has(entry)) continue;
      entry.isListed = false;
      entry.absentSince = now;
      this.#listed -= 1;
    }
  }

  #checkAbsent(entry: MemberState, now: number, activity: MemberActivity): MemberEffect[] {
    const hasSession = activity === 'busy' || activity === 'idle';
    entry.downSince = hasSession ? undefined : (entry.downSince ?? now);
    const since = Math.max(entry.absentSince, entry.downSince ?? 0);
    const isOver = now - since >= maxAbsenceMs;
    if (activity !== 'left' && !isOver) return [];
    if (hasSession && !entry.isRetired) {
      entry.isRetired = true;
      return [{ do: 'retire', member: entry }];
    }
    if (activity === 'busy') return [];
    this.drop(entry);
    return [{ do: 'forget', member: entry }];
  }
}
