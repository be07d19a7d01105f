// Keeps one node in the actor directory that the copies of a service share: joins, renews the node's lease, removes
// dead nodes, and reports when the lease has expired.

import type { Clock, Timer } from '@muster/base';
import type { Log } from '@muster/log';
import { LeaseLog, isLate, renewalsPerLease } from './lease-log.ts';
import type { Claims, ListedMember, Member, DirectoryEntry } from './actor-directory.ts';
import { ActorDirectory } from './actor-directory.ts';

export interface MembershipOptions {
  readonly open: () => Promise<Log>;
  readonly clock: Clock;
  readonly wallClock: () => number;
  readonly self: Omit<Member, keyof Claims | 'at'>;
  /** For how long a renewal lets this node run actors, in ms. The rest of `self.ms` is for stopping them. */
  readonly leaseMs: number;
  /** Whether a process of this machine has certainly ended. */
  readonly hasEnded: (pid: number) => boolean;
  /** The changing part of this node's next entry. */
  readonly claims: () => Claims;
  readonly waits: () => Claims['waits'];
  /** Called after each entry. `hasMoved`: actors may have other homes. */
  readonly changed: (hasMoved: boolean) => void;
  /** The lease holds for this many more ms. Called before `changed`. */
  readonly renewed?: ((ms: number) => void) | undefined;
  /**
   * Called when the lease has expired. `isStruckOff`: the node was removed from the directory, so others may have run
   * its actors.
   */
  readonly lapsed: (isStruckOff: boolean) => void;
}

/** An upper bound on the clock skew between machines. */
const skewMs = 60_000;
/**
 * The maximum ms between renewals while actors wait for each other, so that a long lease does not prolong a deadlock.
 */
const waitingMs = 1_000;
/** The round trips from one entry until the next one is known: a notice, a read, an append, and the same again. */
const tripsPerEntry = 3;
/** After this share of its lease, a node renews without waiting for others. */
const urgentLeaseShare = 0.85;

/** Renews this node's lease in the actor directory, and removes the nodes that have stopped renewing. */
export class Membership {
  directory: ActorDirectory = new ActorDirectory();
  /** The log position of the newest entry in `directory`. */
  position = 0;
  /** Incremented whenever other nodes remove this one from the directory. */
  term = 0;
  /** Whether this node has ever been in the directory. */
  hasJoined = false;
  /** Whether this node has joined, and knows of no other copy. */
  isAlone = false;
  readonly #options: MembershipOptions;
  readonly #log: LeaseLog<DirectoryEntry>;
  /** When each node last renewed, by address, on the scale of `LeaseLog.now`. */
  readonly #heardAt: Map<string, number> = new Map();
  /** The log position from which this node lists its current kinds. */
  #since = Infinity;
  /** The log position at which this node last joined. */
  #joinedAt = Infinity;
  #renewedAt = -Infinity;
  /** When this node read the newest entry. */
  #sawAt = -Infinity;
  #lapse: Timer | undefined;
  /** Whether other nodes wait for this node's next entry. */
  #isAwaited = false;
  #isLeaving = false;

  constructor(options: MembershipOptions) {
    this.#options = options;
    const missed = (): void => {
      const was = this.#own;
      this.directory = new ActorDirectory();
      if (was !== undefined) this.#struckOff();
    };
    const saw = (entry: DirectoryEntry, position: number): void => this.#saw(entry, position);
    this.#log = new LeaseLog({ ...options, saw, missed, tend: () => this.#tend() });
    void this.#log.keep();
  }

  /** Whether the lease is valid, so that no other node can have taken this node's actors. */
  get isHeld(): boolean {
    const { clock, leaseMs } = this.#options;
    return this.#own !== undefined && clock.now() < this.#renewedAt + leaseMs;
  }

  /** Whether this node may start the actors of the kind whose home it is. */
  mayStart(kind: string): boolean {
    return this.directory.hasHeardAll(this.#options.self.address, kind, this.#since);
  }

  /** Whether that node has missed a renewal, or has written nothing since this node joined. */
  isSilent({ address, ms, position }: ListedMember): boolean {
    return position < this.#joinedAt || isLate(this.#log.silence(this.#heardAt.get(address) ?? Infinity), ms);
  }

  /** Writes this node's entry at once. @throws LogError, ClusterError */
  announce(): Promise<void> {
    this.#isAwaited = true;
    return this.#log.step();
  }

  leave(): Promise<void> {
    this.#isLeaving = true;
    this.#lapse?.cancel();
    return this.#log.close(async () => {
      while (this.#own !== undefined) await this.#write({ gone: this.#own.address });
    });
  }

  get #own(): ListedMember | undefined {
    return this.directory.members.get(this.#options.self.address);
  }

  get #others(): ListedMember[] {
    return [...this.directory.members.values()].filter((member) => member !== this.#own);
  }

  async #tend(): Promise<void> {
    // A read would only delay the next renewal while entries arrive, or if the renewal is due: it fails unless this
    // node has read everything.
    const isQuiet = this.#options.clock.now() - this.#sawAt > tripsPerEntry * this.#log.tripMs;
    if (isQuiet && !this.#isDue && this.#others.some((member) => this.isSilent(member))) await this.#log.catchUp();
    while (!this.#isLeaving) {
      const dead = this.#others.find((member) => this.#isDead(member));
      if (dead !== undefined) await this.#write({ gone: dead.address });
      else if (this.#isDue) await this.#renew();
      else return;
    }
  }

  /**
   * Whether this node should renew now. Only one of several concurrent renewals succeeds, and with a distant database
   * the same node can keep losing until its lease expires. So the nodes with older renewals go first. Each gets only
   * the time for one entry, since it may be dead.
   */
  get #isDue(): boolean {
    const { clock, leaseMs, waits } = this.#options;
    const own = this.#own;
    const age = clock.now() - this.#renewedAt;
    if (this.#isAwaited || own === undefined || age >= urgentLeaseShare * leaseMs) return true;
    if (age < Math.min(leaseMs / renewalsPerLease, waits().length > 0 ? waitingMs : Infinity)) return false;
    const earlier = this.#others.filter(({ position }) => position < own.position).length;
    return clock.now() - this.#sawAt >= earlier * tripsPerEntry * this.#log.tripMs;
  }

  /**
   * Whether a node may be removed from the directory. A service that restarts after a crash should not wait for its own
   * earlier incarnation.
   */
  #isDead({ address, machine, pid, at, ms }: ListedMember): boolean {
    const { self, wallClock, hasEnded } = this.#options;
    const age = wallClock() - at;
    if (!this.hasJoined && age > ms + skewMs) return true;
    if (machine !== undefined && machine === self.machine && isLate(age, ms) && hasEnded(pid)) return true;
    return this.#log.silence(this.#heardAt.get(address) ?? Infinity) >= ms;
  }

  /** The lease counts from before the write, and the others count from when they have read it. */
  async #renew(): Promise<void> {
    const { self, claims, clock, wallClock, leaseMs, lapsed, changed, renewed } = this.#options;
    const sentAt = clock.now();
    const wasAwaited = this.#isAwaited;
    this.#isAwaited = false;
    if (!(await this.#write({ ...self, ...claims(), at: Math.round(wallClock()) }))) {
      this.#isAwaited ||= wasAwaited;
      return;
    }
    this.#renewedAt = sentAt;
    this.#lapse?.cancel();
    const leftMs = Math.max(0, sentAt + leaseMs - clock.now());
    this.#lapse = clock.after(leftMs, () => lapsed(false));
    if (leftMs > 0) renewed?.(leftMs);
    changed(false);
  }

  #write(entry: DirectoryEntry): Promise<boolean> {
    const oldest = (): number => Math.min(this.#log.end, ...this.#others.map(({ position }) => position));
    return this.#log.write(entry, () => Math.min(oldest(), this.#own?.position ?? Infinity));
  }

  #saw(entry: DirectoryEntry, position: number): void {
    const { self, changed, clock } = this.#options;
    this.#sawAt = clock.now();
    this.position = position;
    const wasListed = this.#own !== undefined;
    const hasMoved = this.directory.apply(entry, position);
    if (!wasListed && this.#own !== undefined) this.#joinedAt = position;
    if ('gone' in entry) {
      this.#heardAt.delete(entry.gone);
      if (entry.gone === self.address && !this.#isLeaving) this.#struckOff();
    } else if (entry.address !== self.address) this.#heardAt.set(entry.address, this.#log.now);
    else if (hasMoved) [this.#since, this.hasJoined] = [position, true];
    this.isAlone = (this.#own !== undefined || this.#isLeaving) && this.#others.every(({ copy }) => copy === self.copy);
    changed(hasMoved);
    const isNewcomer = hasMoved && !('gone' in entry) && entry.address !== self.address;
    const isAwaited = isNewcomer || this.directory.reshuffledAt === position;
    if (isAwaited && this.#own !== undefined) this.announce().catch(() => undefined);
    else if (this.#own !== undefined && this.#isDue) this.#log.step().catch(() => undefined);
  }

  #struckOff(): void {
    this.term += 1;
    this.isAlone = false;
    this.#options.lapsed(true);
  }
}
