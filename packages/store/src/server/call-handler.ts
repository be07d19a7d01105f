// Executes the calls of an object server. It wraps the pure `ObjectServerCore` with everything that waits: expiry
// timers, futures, spilling to disk, and copying from other servers.

import { within } from '@muster/base';
import { onAbort, type Clock, type Timer } from '@muster/rexi';
import { StoreError } from '../errors.ts';
import type { ServerAnswer, ServerCall } from './calls.ts';
import { whole, type Held } from '../objects/pieces.ts';
import {
  ObjectServerCore,
  type ObjectServerCoreOptions,
  type ObjectServerCoreStats,
  type Reserved,
  type Terms,
} from './object-server-core.ts';
import { perform } from './perform.ts';

/** Where a full server stores the least recently used objects. */
export interface Spill {
  put(bytes: Uint8Array): Promise<string>;
  get(key: string): Promise<Uint8Array | undefined>;
  evict(key: string): Promise<void>;
}

export interface CallHandlerOptions extends ObjectServerCoreOptions {
  readonly clock: Clock;
  /** Only for `whenFull: 'spill'`. */
  readonly spill?: Spill | undefined;
  /** Fetches an object from another server. Default: not supported. */
  readonly fetch?: (key: string, signal: AbortSignal) => Promise<Uint8Array>;
  /** The server's properties, once it is ready. */
  readonly hello?: () => Promise<object>;
  /** A client wants the server to stay for this time. */
  readonly hold?: (holder: string, ms: number) => void;
}

/** The result of one attempt to free memory: done, or wait for an object that is still arriving. */
type EvictionResult<T> = { readonly done: T } | { readonly arrival: Promise<void> };

/** Handles calls for all connections: connects the server's core to the clock, the disk and other servers. */
export class CallHandler {
  readonly #core: ObjectServerCore;
  readonly #options: CallHandlerOptions;
  #alarm: { readonly at: number; readonly timer: Timer } | undefined;
  #closed = false;
  /** Puts that must free memory first run one after the other. */
  #lastEviction: Promise<void> = Promise.resolve();
  /** Reserved bytes of arriving objects. */
  #arrivingBytes = 0;
  /** Callers that wait until an arriving object is complete or cancelled. */
  readonly #waiting = new Set<() => void>();

  /** @throws ClusterError `bad_options` */
  constructor(options: CallHandlerOptions) {
    this.#options = options;
    this.#core = new ObjectServerCore({ ...options, unspill: (key) => void options.spill?.evict(key).catch(() => {}) });
  }

  get closed(): boolean {
    return this.#closed;
  }

  stats(): ObjectServerCoreStats {
    return this.#core.stats();
  }

  /**
   * Answers synchronously if possible, because most calls do not wait. `leaving` returns a signal that is aborted when
   * the caller has left. @throws StoreError
   */
  answer(call: ServerCall, leaving: () => AbortSignal): ServerAnswer | Promise<ServerAnswer> {
    if (this.#closed) throw new StoreError('server_gone');
    const { clock, whenFull } = this.#options;
    const next = this.#core.next;
    if (next !== undefined && next <= clock.now()) this.#core.expire(clock.now());
    switch (call.op) {
      case 'get':
        return this.#read(call.id);
      case 'clone':
        return this.#clone(call, leaving());
      case 'copy':
        return this.#copy(call, leaving());
      case 'wait':
        return this.#wait(call, leaving());
      case 'hold':
        this.#options.hold?.(call.holder, call.ms);
        return undefined;
      case 'hello':
        return this.#hello();
      case 'stats':
        return Buffer.from(JSON.stringify(this.stats()));
      case 'memory':
      case 'share':
        return undefined; // Memory is shared by connections. There is none here.
      case 'put':
      case 'update':
        return whenFull === 'spill' ? this.#putIfFits(call, leaving) : this.#perform(call);
      default:
        return this.#perform(call);
    }
  }

  /** Reserves memory for an arriving object until it is complete or cancelled. @throws StoreError `full` */
  reserve(size: number, signal: AbortSignal): Promise<Reserved> | Reserved {
    if (this.#options.whenFull !== 'spill') return this.#core.reserve(size);
    return this.#whenFits(size, signal, () => {
      const { release } = this.#core.reserve(size);
      this.#arrivingBytes += size;
      return {
        release: () => {
          release();
          this.#arrivingBytes -= size;
          this.#wake();
        },
      };
    });
  }

  /** Rejects all later calls. Waiting callers get `server_gone`. */
  close(): void {
    this.#closed = true;
    this.#alarm?.timer.cancel();
    this.#wake();
    this.#core.clear(new StoreError('server_gone'));
  }

  #perform(call: Parameters<typeof perform>[1]): ServerAnswer {
    const answer = perform(this.#core, call, this.#options.clock.now());
    this.#watch();
    return answer;
  }

  async #hello(): Promise<Uint8Array> {
    return Buffer.from(JSON.stringify((await this.#options.hello?.()) ?? {}));
  }

  /** Stores the object at once if it fits, which it does if memory was reserved for it. */
  #putIfFits(
    call: Extract<ServerCall, { op: 'put' | 'update' }>,
    leaving: () => AbortSignal,
  ): Promise<ServerAnswer> | ServerAnswer {
    const { length } = call.bytes;
    return this.#core.fits(length) ? this.#perform(call) : this.#whenFits(length, leaving(), () => this.#perform(call));
  }

  /**
   * An object that is still arriving cannot be spilled. If there is no free memory beside it, this waits until it is complete.
   */
  async #whenFits<T>(size: number, signal: AbortSignal, work: () => T): Promise<T> {
    for (;;) {
      const turn = await this.#serially(size, signal, work);
      if ('done' in turn) return turn.done;
      await turn.arrival;
    }
  }

  /** Runs serially, so that one put does not take the memory that another has freed. */
  #serially<T>(size: number, signal: AbortSignal, work: () => T): Promise<EvictionResult<T>> {
    const turn = this.#lastEviction.then(async (): Promise<EvictionResult<T>> => {
      for (;;) {
        if (this.#closed) throw new StoreError('server_gone');
        if (signal.aborted) throw new StoreError('cancelled');
        // Checked again after each round, since objects that fit without eviction are stored meanwhile.
        if (this.#core.fits(size)) return { done: work() };
        const lack = this.#core.lack(size);
        if (lack > 0 && lack <= this.#arrivingBytes) return { arrival: this.#arrival(signal) };
        for (const id of this.#core.victims(size)) await this.#spill(id);
      }
    });
    const over = (): void => {};
    this.#lastEviction = turn.then(over, over);
    return turn;
  }

  /** Waits until an arriving object is complete or cancelled, or until the caller gives up. */
  #arrival(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const goOn = (): void => {
        forget();
        this.#waiting.delete(goOn);
        resolve();
      };
      const forget = onAbort(signal, goOn);
      this.#waiting.add(goOn);
    });
  }

  #wake(): void {
    for (const goOn of this.#waiting) goOn();
  }

  async #clone(call: Extract<ServerCall, { op: 'clone' }>, signal: AbortSignal): Promise<ServerAnswer> {
    return this.#keep(call, await this.#read(call.from), signal);
  }

  async #copy(call: Extract<ServerCall, { op: 'copy' }>, signal: AbortSignal): Promise<ServerAnswer> {
    return this.#keep(call, await this.#fetch(call.from, signal), signal);
  }

  #keep(call: Terms & { readonly id: string }, bytes: Held, signal: AbortSignal): Promise<ServerAnswer> {
    const { id, owner, ownerMs, lease } = call;
    return Promise.resolve(this.answer({ op: 'put', id, bytes, owner, ownerMs, lease }, () => signal));
  }

  /** Waits for a future. @throws StoreError `timeout`, `cancelled`; errors of `ObjectServerCore.wait` */
  #wait({ id, ms }: Extract<ServerCall, { op: 'wait' }>, signal: AbortSignal): Promise<undefined> {
    let leave: (() => void) | undefined;
    const come = new Promise<undefined>((resolve, reject) => {
      leave = this.#core.wait(id, (settled) => (settled.ok ? resolve(undefined) : reject(settled.error)));
    });
    return within(come, { ms, clock: this.#options.clock, signal }, (aborted) => {
      leave?.();
      if (aborted) throw new StoreError('cancelled');
      throw new StoreError('timeout', { detail: `it did not come within ${ms} ms` });
    });
  }

  #read(id: string): Held | Promise<Uint8Array> {
    const content = this.#core.read(id);
    return content.is === 'bytes' ? content.bytes : this.#unspilled(content.key);
  }

  async #unspilled(key: string): Promise<Uint8Array> {
    const bytes = await this.#options.spill?.get(key);
    if (bytes === undefined) throw new StoreError('lost', { detail: 'the disk that it was spilled to has lost it' });
    return bytes;
  }

  #fetch(key: string, signal: AbortSignal): Promise<Uint8Array> {
    const { fetch } = this.#options;
    if (fetch === undefined) throw new StoreError('lost', { key, detail: 'this server reaches no others' });
    return fetch(key, signal);
  }

  async #spill(id: string): Promise<void> {
    const { spill } = this.#options;
    const bytes = this.#core.held(id);
    if (spill === undefined || bytes === undefined) return;
    const key = await spill.put(whole(bytes));
    if (!this.#core.spilled(id, bytes, key)) await spill.evict(key);
  }

  /** Sets the one expiry timer to the earliest deadline. */
  #watch(): void {
    const { next } = this.#core;
    if (next === undefined || (this.#alarm && this.#alarm.at <= next)) return;
    this.#alarm?.timer.cancel();
    const { clock } = this.#options;
    const ring = (): void => {
      this.#alarm = undefined;
      this.#core.expire(clock.now());
      this.#watch();
    };
    this.#alarm = { at: next, timer: clock.after(Math.max(0, next - clock.now()), ring) };
  }
}
