import type { Clock } from '@muster/base';
import { pause } from '@muster/base';
import type { Log } from '@muster/log';
import { LogError } from '@muster/log';
import { newestOf } from '../journal/whole-log.ts';
import { Turns } from '../turns.ts';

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
}

interface ClaimOptions {
  readonly open: () => Promise<Log>;
  readonly self: Omit<Holder, 'term'>;
  readonly clock: Clock;
  /** Called when `holder` has changed. */
  readonly changed: () => void;
}

const lookMs = 200;
const renewalsPerLease = 5;
const entriesPerTrim = 32;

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
  readonly #turns: Turns = new Turns();
  readonly #ending: AbortController = new AbortController();
  #log: Log | undefined;
  #end = 0;
  #lookedAt = 0;
  /** For how long this node has seen no renewal. */
  #silentMs = 0;

  constructor(options: ClaimOptions) {
    this.#options = options;
    this.looked = this.#tend();
    void this.looked.then(() => this.#keep());
  }

  get isMine(): boolean {
    return this.holder?.address === this.#options.self.address;
  }

  /** The holder, if it is of another copy. */
  get stranger(): Holder | undefined {
    return this.holder?.copy === this.#options.self.copy ? undefined : this.holder;
  }

  /** Takes the claim unless another copy has it. Within one copy, its coordinators decide where the queue runs. @throws LogError */
  take(): Promise<void> {
    return this.#withLog(async (log) => {
      await this.#look(log);
      while (this.stranger === undefined && !this.isMine) await this.#write(log);
    });
  }

  /** If the store fails, the others wait until the claim has run out. */
  async release(): Promise<void> {
    const released = this.#withLog(async (log) => {
      if (this.isMine) await log.append([Buffer.from('null')], { after: this.#end });
    });
    this.#ending.abort();
    await released.finally(() => this.#log?.close()).catch(() => undefined);
  }

  async #keep(): Promise<void> {
    const [{ clock, self }, { signal }] = [this.#options, this.#ending];
    while (!signal.aborted) {
      await pause(this.isMine ? self.ms / renewalsPerLease : lookMs, { clock, signal });
      await this.#tend();
    }
  }

  #tend(): Promise<void> {
    return this.#withLog(async (log) => {
      if (!this.isMine) await this.#look(log);
      if (this.isMine || this.#silentMs >= (this.holder?.ms ?? 0)) await this.#write(log);
      // The store reports its own outages, in which the holder could not renew either.
    }).catch(() => void (this.#silentMs = 0));
  }

  async #withLog(work: (log: Log) => Promise<void>): Promise<void> {
    if (this.#ending.signal.aborted) return;
    return this.#turns.take('', async () => work((this.#log ??= await this.#options.open())));
  }

  async #look(log: Log): Promise<void> {
    const end = await log.end();
    const now = this.#options.clock.now();
    // A long gap says that the store or this node stood still, and nothing about the holder.
    this.#silentMs += Math.min(now - this.#lookedAt, 2 * lookMs);
    this.#lookedAt = now;
    if (end === this.#end) return;
    const newest = await newestOf(log);
    const holder = newest && (JSON.parse(Buffer.from(newest.value).toString()) as Holder | null);
    this.#saw(newest?.position ?? 0, holder ?? undefined);
  }

  /** Takes or renews the claim, unless another node is faster. */
  async #write(log: Log): Promise<void> {
    const holder = this.isMine ? this.holder : { ...this.#options.self, term: this.#end + 1 };
    try {
      this.#saw(await log.append([Buffer.from(JSON.stringify(holder))], { after: this.#end }), holder);
    } catch (error) {
      if (error instanceof LogError && error.code === 'conflict') return this.#look(log);
      throw error;
    }
    // Those who are reading the last entries still find them.
    if (this.#end % entriesPerTrim === 0) await log.trim(this.#end - renewalsPerLease);
  }

  #saw(end: number, holder: Holder | undefined): void {
    const isNews = holder?.term !== this.holder?.term || holder?.address !== this.holder?.address;
    [this.#end, this.holder, this.#silentMs] = [end, holder, 0];
    if (isNews) this.#options.changed();
  }
}
