import type { Clock } from '@muster/base';
import type { Log } from '@muster/log';
import { LeaseLog, isLate, renewalsPerLease } from './claim-log.ts';

/** Who owns a queue. Each entry of a claim's log is one of these as JSON, or `null` after a release. Fields are never reused. */
export interface QueueOwner {
  /** Of the letters that it reads. */
  readonly version: number;
  /** The same for all nodes of one copy. */
  readonly copy: string;
  /** Names one life of one node. */
  readonly address: string;
  /** The position at which it took the claim. */
  readonly term: number;
  /** Others may take the claim when it was not renewed for so many milliseconds. */
  readonly ms: number;
  /** Absent in 0.4. */
  readonly side?: Side;
}

/** Nodes that share no secret have no coordinator in common, which could choose between them. */
interface Side {
  /** The fingerprints of a node's secrets. */
  readonly secrets: readonly string[];
  /** How many services and runners are connected to it. */
  readonly coordinators: number;
}

interface QueueLeaseOptions {
  readonly open: () => Promise<Log>;
  readonly self: Omit<QueueOwner, 'term' | 'side'>;
  readonly side: () => Side;
  readonly clock: Clock;
  /** Called when `owner` has changed. */
  readonly changed: () => void;
}

/**
 * Decides which copy of a service runs a queue. It only keeps the copies from taking the queue's log from each other: that log fences an
 * earlier owner, so a claim that is taken too early costs time and loses nothing.
 */
export class QueueLease {
  /** Undefined: there is none, or the store has not answered yet. */
  owner: QueueOwner | undefined;
  /** Resolves when the first look has succeeded or failed. */
  readonly firstRead: Promise<void>;
  readonly #options: QueueLeaseOptions;
  readonly #log: LeaseLog<QueueOwner | null>;
  #renewedAt = 0;
  /** Those of this node at the last renewal, so that both sides are counted at one time. */
  #coordinators = 0;

  constructor(options: QueueLeaseOptions) {
    this.#options = options;
    this.#log = new LeaseLog({ ...options, saw: (owner) => this.#saw(owner ?? undefined), tend: () => this.#tend() });
    this.firstRead = this.#log.keep();
  }

  get isMine(): boolean {
    return this.owner?.address === this.#options.self.address;
  }

  /**
   * The holder, if this node must leave the queue to it: it is of another copy, or of another side that is no smaller. So a node with a wrong
   * secret neither takes a queue from the rest of its cluster, nor keeps one from it.
   */
  get foreignOwner(): QueueOwner | undefined {
    const { owner } = this;
    if (owner?.copy !== this.#options.self.copy) return owner;
    if (this.isMine || owner.side === undefined) return undefined;
    const { secrets } = this.#options.side();
    const isSameSide = owner.side.secrets.some((one) => secrets.includes(one));
    return isSameSide || this.#coordinators > owner.side.coordinators ? undefined : owner;
  }

  /** Takes the claim unless a stranger has it. Among the others, coordinators decide where the queue runs. @throws LogError */
  take(): Promise<void> {
    return this.#log.step(async () => {
      await this.#log.catchUp();
      while (this.foreignOwner === undefined && !this.isMine) await this.#write();
    });
  }

  release(): Promise<void> {
    return this.#log.close(async () => void (this.isMine && (await this.#log.write(null, () => this.#log.end))));
  }

  async #tend(): Promise<void> {
    const silentMs = (): number => this.#log.silence(this.#renewedAt);
    const ms = (): number => this.owner?.ms ?? 0;
    if (!this.isMine && isLate(silentMs(), ms())) await this.#log.catchUp();
    if (silentMs() >= (this.isMine ? ms() / renewalsPerLease : ms())) await this.#write();
  }

  /** Takes or renews the claim, unless another node is faster. */
  async #write(): Promise<void> {
    const term = this.owner && this.isMine ? this.owner.term : this.#log.end + 1;
    await this.#log.write({ ...this.#options.self, term, side: this.#options.side() }, () => this.#log.end);
  }

  #saw(owner: QueueOwner | undefined): void {
    const hasChanged = owner?.term !== this.owner?.term || owner?.address !== this.owner?.address;
    [this.owner, this.#renewedAt] = [owner, this.#log.now];
    this.#coordinators = this.#options.side().coordinators;
    if (hasChanged) this.#options.changed();
  }
}
