// Elects the one copy of a service that runs a queue, with a lease in the shared log store.

import type { Clock } from '@muster/base';
import type { Log } from '@muster/log';
import { LeaseLog, isLate, renewalsPerLease } from './lease-log.ts';

/**
 * The owner of a queue. Each entry of a lease's log is one of these as JSON, or `null` after a release. Fields are
 * never reused.
 */
export interface QueueOwner {
  /** The version of the relay messages that the node reads. */
  readonly version: number;
  /** The same for all nodes of one copy. */
  readonly copy: string;
  /** Identifies one incarnation of a node. */
  readonly address: string;
  /** The log position at which the node took the lease. */
  readonly term: number;
  /** Other nodes may take the lease if it was not renewed for this many milliseconds. */
  readonly ms: number;
  /** Absent in 0.4. */
  readonly side?: Side;
}

/** A group of nodes that share a secret. Two such groups have no common coordinator that could choose between them. */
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
 * Elects the copy of a service that runs a queue. The lease only keeps the copies from taking the queue's log from each
 * other. That log fences an earlier owner, so a lease that is taken too early costs time but loses nothing.
 */
export class QueueLease {
  /** Undefined: there is none, or the store has not answered yet. */
  owner: QueueOwner | undefined;
  /** Resolves when the first read of the log has succeeded or failed. */
  readonly firstRead: Promise<void>;
  readonly #options: QueueLeaseOptions;
  readonly #log: LeaseLog<QueueOwner | null>;
  #renewedAt = 0;
  /** This node's coordinators at the last renewal, so that both sides are counted at the same time. */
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
   * The owner, if this node must leave the queue to it: it belongs to another copy, or to another side that is at least
   * as large. So a node with a wrong secret neither takes a queue from the rest of its cluster, nor withholds one.
   */
  get foreignOwner(): QueueOwner | undefined {
    const { owner } = this;
    if (owner?.copy !== this.#options.self.copy) return owner;
    if (this.isMine || owner.side === undefined) return undefined;
    const { secrets } = this.#options.side();
    const isSameSide = owner.side.secrets.some((one) => secrets.includes(one));
    return isSameSide || this.#coordinators > owner.side.coordinators ? undefined : owner;
  }

  /**
   * Takes the lease unless it has a foreign owner. Among the other nodes, coordinators decide where the queue runs.
   * @throws LogError
   */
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

  /** Takes or renews the lease, unless another node is faster. */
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
