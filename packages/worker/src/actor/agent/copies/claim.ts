import type { Clock } from '@muster/base';
import type { Log } from '@muster/log';
import { ClaimLog, isLate, renewalsPerLease } from './claim-log.ts';

/** Who owns a queue. Each entry of a claim's log is one of these as JSON, or `null` after a release. Fields are never reused. */
export interface Holder {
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

interface ClaimOptions {
  readonly open: () => Promise<Log>;
  readonly self: Omit<Holder, 'term' | 'side'>;
  readonly side: () => Side;
  readonly clock: Clock;
  /** Called when `holder` has changed. */
  readonly changed: () => void;
}

/**
 * Decides which copy of a service runs a queue. It only keeps the copies from taking the queue's log from each other: that log fences an
 * earlier owner, so a claim that is taken too early costs time and loses nothing.
 */
export class Claim {
  /** Undefined: there is none, or the store has not answered yet. */
  holder: Holder | undefined;
  /** Resolves when the first look has succeeded or failed. */
  readonly looked: Promise<void>;
  readonly #options: ClaimOptions;
  readonly #log: ClaimLog<Holder | null>;
  #renewedAt = 0;
  /** Those of this node at the last renewal, so that both sides are counted at one time. */
  #coordinators = 0;

  constructor(options: ClaimOptions) {
    this.#options = options;
    this.#log = new ClaimLog({ ...options, saw: (holder) => this.#saw(holder ?? undefined), tend: () => this.#tend() });
    this.looked = this.#log.keep();
  }

  get isMine(): boolean {
    return this.holder?.address === this.#options.self.address;
  }

  /**
   * The holder, if this node must leave the queue to it: it is of another copy, or of another side that is no smaller. So a node with a wrong
   * secret neither takes a queue from the rest of its cluster, nor keeps one from it.
   */
  get stranger(): Holder | undefined {
    const { holder } = this;
    if (holder?.copy !== this.#options.self.copy) return holder;
    if (this.isMine || holder.side === undefined) return undefined;
    const { secrets } = this.#options.side();
    const isSameSide = holder.side.secrets.some((one) => secrets.includes(one));
    return isSameSide || this.#coordinators > holder.side.coordinators ? undefined : holder;
  }

  /** Takes the claim unless a stranger has it. Among the others, coordinators decide where the queue runs. @throws LogError */
  take(): Promise<void> {
    return this.#log.turn(async () => {
      await this.#log.look();
      while (this.stranger === undefined && !this.isMine) await this.#write();
    });
  }

  release(): Promise<void> {
    return this.#log.close(async () => void (this.isMine && (await this.#log.write(null, () => this.#log.end))));
  }

  async #tend(): Promise<void> {
    const silentMs = (): number => this.#log.silence(this.#renewedAt);
    const ms = (): number => this.holder?.ms ?? 0;
    if (!this.isMine && isLate(silentMs(), ms())) await this.#log.look();
    if (silentMs() >= (this.isMine ? ms() / renewalsPerLease : ms())) await this.#write();
  }

  /** Takes or renews the claim, unless another node is faster. */
  async #write(): Promise<void> {
    const term = this.holder && this.isMine ? this.holder.term : this.#log.end + 1;
    await this.#log.write({ ...this.#options.self, term, side: this.#options.side() }, () => this.#log.end);
  }

  #saw(holder: Holder | undefined): void {
    const isNews = holder?.term !== this.holder?.term || holder?.address !== this.holder?.address;
    [this.holder, this.#renewedAt] = [holder, this.#log.now];
    this.#coordinators = this.#options.side().coordinators;
    if (isNews) this.#options.changed();
  }
}
