// Decides which actors a node may run when its service has several copies, and where messages to the others go. Stops
// the actors that belong elsewhere after a change of the directory, or when the node's lease expires.

import type { Timer } from '@muster/base';
import { ClusterError } from '@muster/rexi';
import type { ActorRules } from '@muster/worker/extension';
import type { ActorsOptions } from '../actors-options.ts';
import type { Residents } from '../actors.ts';
import type { Snapshot } from '../snapshots/snapshots.ts';
import { FirstUsePlacement } from './first-use-placement.ts';
import type { MembershipOptions } from './membership.ts';
import { Membership } from './membership.ts';
import type { Claims, ListedMember, ActorIdentity } from './actor-directory.ts';
import { kindOf, markOf, directoryLog } from './actor-directory.ts';

export interface OwnershipOptions
  extends
    Pick<ActorsOptions, 'executors' | 'logs' | 'note'>,
    Pick<MembershipOptions, 'clock' | 'wallClock' | 'self' | 'leaseMs' | 'hasEnded' | 'waits'> {
  readonly residents: Residents;
  /** Whether this copy starts users' actors at all. */
  readonly works: boolean;
  /** Undefined: the user has not chosen, and each copy has its own plain actors. */
  readonly plainActors: 'shared' | 'separate' | undefined;
  /** Called when a node has left the directory, or was removed from it. */
  readonly left: (() => void) | undefined;
  /**
   * Lets plain actors run for this many more ms, after which they are suspended. Undefined: the node cannot suspend
   * them.
   */
  readonly renewed: MembershipOptions['renewed'];
  /** Called when the destination of a message may have changed. */
  readonly changed: () => void;
  /** Called when other nodes have removed this one from the directory. They have failed all messages from and to it. */
  readonly struckOff: () => void;
}

/** The destination of a message: an actor on this node, another node, or none yet. */
export type Destination =
  'here' | { readonly at: string } | { readonly waitsFor: 'database' | 'host' | 'move' | 'upgrade' };

/** The maximum number of actors in the `keeps` of an entry. Further actors move even if they should stay. */
const maxKept = 2_000;
/** Milliseconds between two polls of actors that are leaving. */
const leavingMs = 20;

/** Whether actors with these rules belong to the copy that first uses them. Queues have leases of their own. */
export function goesToFirstUser({ durable, isOwn, claimMs }: ActorRules): boolean {
  return isOwn === true && durable && claimMs === undefined;
}

/** Decides which actors this node may run among the copies of a service, and stops the others. */
export class ActorOwnership {
  readonly membership: Membership;
  readonly #options: OwnershipOptions;
  /** The actors that are here and have another home, and whether they were told to end. */
  readonly #misplaced: Map<string, boolean> = new Map();
  readonly #pinned: Set<string> = new Set();
  readonly #firstUse: FirstUsePlacement;
  #kinds: ReadonlyMap<string, ActorRules> = new Map();
  #pollTimer: Timer | undefined;
  #isClosing = false;
  #memberCount = 0;

  constructor(options: OwnershipOptions) {
    this.#options = options;
    this.#readKinds();
    this.membership = new Membership({
      ...options,
      open: async () => (await options.logs.store()).open(directoryLog),
      claims: () => this.#claims(),
      changed: (hasMoved) => this.#changed(hasMoved),
      lapsed: (isStruckOff) => this.#lapsed(isStruckOff),
    });
    this.#firstUse = new FirstUsePlacement({ ...options, address: options.self.address, membership: this.membership });
  }

  /** Whether all copies share one actor per key for a kind with these rules. */
  shares(rules: ActorRules): boolean {
    return rules.isOwn === true ? goesToFirstUser(rules) : rules.durable || this.#options.plainActors === 'shared';
  }

  /** Whether all messages go into the actors of this node, as if there were no copies. */
  get isAlone(): boolean {
    return this.membership.isAlone && this.#options.works && !this.#isClosing;
  }

  /**
   * Whether plain actors of this kind must be suspended. They have no log that would show that a new copy has taken
   * them.
   */
  lacksLease(kind: string): boolean {
    const rules = this.#kinds.get(kind);
    return rules?.durable === false && !this.membership.isHeld && this.shares(rules);
  }

  /** Whether there are other nodes. Only then does a pin matter. */
  get hasSiblings(): boolean {
    return this.membership.directory.members.size > 1;
  }

  /** The addresses of all other nodes, if it knows of another copy. */
  get others(): string[] {
    const { isAlone, hasJoined, directory } = this.membership;
    return isAlone || !hasJoined
      ? []
      : [...directory.members.keys()].filter((each) => each !== this.#options.self.address);
  }

  /** `joins`: the message is for the current activation, even if that is about to stop. */
  destinationOf(actor: ActorIdentity, joins: boolean = false): Destination {
    const [{ membership }, { self, residents }] = [this, this.#options];
    if (this.isAlone) return this.lacksLease(actor.kind) ? { waitsFor: 'database' } : 'here';
    const name = `${actor.kind}/${actor.key}`;
    if (this.#hasNoHome(name)) return this.#destinationByFirstUse(name);
    if (!membership.isHeld) return { waitsFor: 'database' };
    if (residents.live.has(name)) return this.#misplaced.get(name) === true && !joins ? { waitsFor: 'move' } : 'here';
    const owner = membership.directory.members.get(membership.directory.ownerOf(actor) ?? '');
    if (owner === undefined) return { waitsFor: 'host' };
    if (owner.address !== self.address) return this.#destinationAt(owner);
    const mayStart = !this.#isClosing && membership.mayStart(actor.kind);
    return mayStart && membership.directory.homeOf(actor) === self.address ? 'here' : { waitsFor: 'move' };
  }

  #destinationByFirstUse(name: string): Destination {
    const { directory, isHeld } = this.membership;
    if (!isHeld) return { waitsFor: 'database' };
    const owner = directory.members.get(directory.listedOwnerOf(name) ?? '');
    if (owner !== undefined && owner.address !== this.#options.self.address) return this.#destinationAt(owner);
    if (this.#isClosing) return { waitsFor: 'host' };
    return this.#firstUse.take(name) ? 'here' : { waitsFor: 'move' };
  }

  /** A message to a node that turns out to be dead would be in doubt, so none goes to a silent node. */
  #destinationAt(owner: ListedMember): Destination {
    if (this.membership.isSilent(owner)) return { waitsFor: 'move' };
    return owner.versions === undefined ? { waitsFor: 'upgrade' } : { at: owner.address };
  }

  /** Records that a message pinned to this node starts the actor. */
  pin(name: string): void {
    if (!this.#options.residents.live.has(name)) this.#pinned.add(name);
  }

  /**
   * Wraps a snapshot so that writes need the lease. A node that was removed from the directory must not overwrite the
   * snapshot of the actor's next activation.
   */
  guarded(name: string, snapshot: Snapshot): Snapshot {
    if (!this.#isShared(name)) return snapshot;
    const { membership } = this;
    const { term } = membership;
    return {
      read: () => snapshot.read(),
      write: async (bytes) => {
        if (membership.isAlone && !membership.isHeld) await membership.announce();
        if (membership.term !== term) return;
        if (membership.isHeld) return snapshot.write(bytes);
        throw new ClusterError('unavailable', 'This copy of the service cannot reach the database.');
      },
    };
  }

  /** The node has a new jobs module. */
  renew(): void {
    this.#readKinds();
    this.#announce();
  }

  /** Gives up this node's actors. Each can start elsewhere as soon as it has stopped here. */
  close(): void {
    this.#isClosing = true;
    if (this.membership.isAlone) return;
    this.#findMisplaced();
    this.#announce();
  }

  #readKinds(): void {
    const roles = [...this.#options.executors.jobs.values()].flatMap(({ actor }) => actor ?? []);
    this.#kinds = new Map(roles.map(({ kind, rules }) => [kind, rules]));
  }

  #announce(): void {
    this.membership.announce().catch(() => undefined);
  }

  #claims(): Claims {
    const { works, residents, executors } = this.#options;
    const inUse = this.#pinned.size > 0 ? residents.inUse() : undefined;
    for (const name of this.#pinned) if (!inUse?.has(name)) this.#pinned.delete(name);
    const hosted = [...this.#kinds].filter(([, rules]) => !this.#isClosing && (works || goesToFirstUser(rules)));
    const kinds = hosted.flatMap(([kind, rules]) => (this.shares(rules) ? kind : [])).toSorted();
    const handlers = [...executors.jobs].flatMap(([name, { actor }]) =>
      actor && actor.rules.isOwn !== true && kinds.includes(actor.kind) ? name : [],
    );
    const versions: Record<string, number> = {};
    for (const [kind, { version = 1 }] of hosted) {
      if (version === 1 || !kinds.includes(kind)) continue;
      versions[kind] = version;
      handlers.push(...this.membership.directory.precedenceOf(kind, version, handlers));
    }
    const keeps =
      this.#misplaced.size > maxKept ? 'many' : [...Array.from(this.#misplaced.keys(), markOf), ...this.#firstUsed()];
    const waits = this.#options.waits().filter(({ from }) => this.#isShared(from));
    return { kinds, handlers, versions, keeps, waits };
  }

  /**
   * The digests of the actors that this node owns by first use. A joining node waits for the next entry, so a node that
   * is alone need not list any. A closing node has only misplaced actors.
   */
  #firstUsed(): string[] {
    if (this.isAlone || this.#isClosing) return [];
    if (![...this.#kinds.values()].some(goesToFirstUser)) return [];
    return this.#firstUse.marks(new Set(this.#shared().filter((name) => this.#hasNoHome(name))));
  }

  #changed(hasMoved: boolean): void {
    if (hasMoved) this.#findMisplaced();
    const { size } = this.membership.directory.members;
    if (size < this.#memberCount) this.#options.left?.();
    this.#memberCount = size;
    this.#options.changed();
  }

  /** The actors of this node that only one copy may run. */
  #shared(): string[] {
    return [...this.#options.residents.inUse()].filter((name) => this.#isShared(name));
  }

  #isShared(name: string): boolean {
    const rules = this.#kinds.get(kindOf(name));
    return rules !== undefined && this.shares(rules);
  }

  #hasNoHome(name: string): boolean {
    const rules = this.#kinds.get(kindOf(name));
    return rules !== undefined && goesToFirstUser(rules);
  }

  #findMisplaced(): void {
    const [{ directory }, { self }] = [this.membership, this.#options];
    for (const name of this.#shared()) {
      if (!this.#isClosing && this.#hasNoHome(name)) continue;
      const kind = kindOf(name);
      const pin = this.#pinned.has(name) ? self.node : undefined;
      const isHome = this.isAlone || directory.homeOf({ kind, key: name.slice(kind.length + 1), pin }) === self.address;
      if (this.#isClosing || !isHome) this.#misplaced.set(name, this.#isClosing || this.#misplaced.get(name) === true);
      else this.#misplaced.delete(name);
    }
    this.#stopMisplaced();
  }

  /**
   * Stops misplaced actors. One stays while a move would cost it its state, a link, or a stream other than a
   * subscription.
   */
  #stopMisplaced(): void {
    const { residents, clock } = this.#options;
    this.#pollTimer?.cancel();
    if (this.#misplaced.size === 0) return;
    const [inUse, before] = [residents.inUse(), this.#misplaced.size];
    let [staying, leaving] = [0, 0];
    for (const [name, isTold] of this.#misplaced) {
      const actor = residents.live.get(name);
      if (!inUse.has(name)) this.#misplaced.delete(name);
      else if (!isTold && actor?.mayMove === false && staying < maxKept) staying += 1;
      else {
        leaving += 1;
        this.#misplaced.set(name, true);
        if (actor?.isLeaving === false) void actor.end('moved');
      }
    }
    if (this.#misplaced.size < before) this.#announce();
    this.#pollTimer = clock.after(leaving > 0 ? leavingMs : 10 * leavingMs, () => this.#stopMisplaced());
  }

  /**
   * Stops actors after the lease has expired. A plain actor has only its memory, and the other nodes may be cut off
   * too. So a suspended or idle one stays until they have removed this node from the directory. A copy that is alone
   * relies on the logs to fence its durable actors.
   */
  #lapsed(isStruckOff: boolean): void {
    const { residents, note, renewed } = this.#options;
    const why = 'its copy of the service was cut off from the database, or blocked';
    const names = this.#shared().filter(
      (name) => !this.membership.isAlone || this.#kinds.get(kindOf(name))?.durable === false,
    );
    const actors = names.flatMap((name) => residents.live.get(name) ?? []);
    if (actors.length > 0) note(isStruckOff ? 'copy-struck-off' : 'copy-lapsed', { actors: actors.length });
    for (const actor of actors) {
      const isDurable = this.#kinds.get(actor.info.kind)?.durable === true;
      const isSuspended = !isDurable && renewed !== undefined;
      if (isSuspended && !isStruckOff) continue;
      if (isStruckOff || actor.isActive || isDurable) void actor.end('moved');
      // The next renewal would let its timers and its `terminate` run beside its successor.
      if (isSuspended) actor.kill(why);
      else actor.halt(why);
    }
    if (isStruckOff) this.#options.struckOff();
  }
}
