// Connects a pipeline's client to its catalog. `CatalogLink.ask` batches calls into one message at a time, and retries
// them. `CatalogLink.wait` also long-polls while there are no rows or no capacity. `memoryCatalog` is a catalog in this
// process, with the same interface as the actor.
import {
  ClusterError,
  holdProcess,
  messageOf,
  onAbort,
  spacedWarnings,
  systemClock,
  systemEntropy,
  wallClock,
  refuseUnknown,
  type Clock,
  type SpacedWarnings,
  type Timer,
} from '@muster/base';
import { callWithRetry, isPassing, untracedActor } from '@muster/actor/builtin';
import { Catalog } from './catalog/catalog.ts';
import { CatalogServer } from './catalog/catalog-server.ts';
import { isRefused } from './catalog/ops.ts';
import type { Begun, Claimed, OpOutcome, Op, Refused, Reserved, ResultOf } from './catalog/ops.ts';
import { isAdding } from './catalog/room.ts';
import { BatchError } from './errors.ts';
import { isUncounted } from './some-rows.ts';

/** How long a call may take. */
export interface CallBounds {
  /** Milliseconds. Default: 30,000. */
  readonly timeout?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface WaitBounds extends CallBounds {
  /** Aborted when the client is closed. */
  readonly closed?: AbortSignal | undefined;
}

/** Where the catalog is: an actor of a cluster, or in this process (`memoryCatalog`). */
export interface CatalogHandle {
  call(handler: string, args?: unknown, options?: CallBounds): Promise<unknown>;
}

/** A catalog in this process, for tests and for pipelines that need neither several processes nor durability. */
export function memoryCatalog(options: { readonly clock?: Clock } = {}): CatalogHandle {
  refuseUnknown(options, ['clock'], 'memoryCatalog');
  const { clock = systemClock } = options;
  const catalog = new Catalog();
  const start = wallClock() - clock.now();
  const now = (): number => Math.floor(start + clock.now());
  const server = new CatalogServer({ catalog, now });
  const record = server.telling(catalog.apply.bind(catalog));
  let isPlanned = false;
  let release: (() => void) | undefined;
  /** Whether a lease will end. Those that a stage or a stream extends do not. */
  const hasLease = (): boolean => {
    const renewed = links.get(handle)?.renewed;
    for (const id of catalog.claims.keys()) if (renewed?.get(id)?.aborted !== false) return true;
    return catalog.rooms.size > 0;
  };
  /** While callers wait, a timer expires leases, and keeps the process alive if a lease can expire. */
  const plan = (): void => {
    if (clock === systemClock && server.waiting > 0 && hasLease()) release ??= holdProcess();
    else {
      release?.();
      release = undefined;
    }
    if (isPlanned || server.waiting === 0) return;
    isPlanned = true;
    clock.after(100, () => {
      isPlanned = false;
      server.tick(record);
      plan();
    });
  };
  const handle: CatalogHandle = {
    async call(handler, args, { signal } = {}) {
      if (catalog.nextDeadline <= now()) server.tick(record);
      if (handler === 'ask') {
        const answers = server.ask(args as readonly unknown[], record);
        if (isPlanned) plan();
        return answers;
      }
      const { op, ms } = args as { op: unknown; ms: number };
      const over = new AbortController();
      const timer = clock.after(ms, () => over.abort());
      const forget = signal && onAbort(signal, () => over.abort());
      const answer = server.wait(op, record, over.signal);
      plan();
      return answer.finally(() => {
        timer.cancel();
        forget?.();
        plan();
      });
    },
  };
  return handle;
}

const defaultTimeout = 30_000;
/** The most calls in one message. */
const maxOps = 500;
/** A waiting caller polls again after this many ms, so that it delays a draining node no longer. */
const parkMs = 5_000;
/** A call waits this many ms for the catalog's answer regardless of its bounds, so that no claim is orphaned. */
const silentMs = 5_000;
/** A caller that stops waiting still accepts an answer for this many ms. */
const stopMs = 1_000;
const backoff = { first: 10, max: 1_000 };

const links = new WeakMap<CatalogHandle, CatalogLink>();

interface Queued {
  readonly op: Op;
  /** The time at which the caller stops waiting for a silent catalog. `signal` also ends the wait. */
  readonly limit: number;
  readonly signal: AbortSignal | undefined;
  readonly resolve: (answer: OpOutcome) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Sends a client's calls to the catalog. While a message is in flight, further calls are batched, since those of one message share a write to
 * the log. Calls that a lost catalog has not answered are sent again.
 */
export class CatalogLink {
  readonly #catalog: CatalogHandle;
  readonly clock: Clock;
  /** The claims whose leases are extended until this signal says that their client is closed. */
  readonly renewed: Map<number, AbortSignal> = new Map();
  /** Aborted shortly before a drain kills the job whose `ctx.cluster` has made the handle. */
  readonly drained: AbortSignal | undefined;
  readonly warn: SpacedWarnings = spacedWarnings(() => this.clock.now());
  #isHalted = false;
  #queue: Queued[] = [];
  /** Random, so that the keys of different processes do not collide. */
  readonly #firstKey: number = Buffer.from(systemEntropy.bytes(4)).readUInt32LE() * 2 ** 20;
  #lastKey: number = this.#firstKey;
  /** Calls of the next message. Fewer after one that was too large, until the queue is empty. */
  #maxCalls = maxOps;
  /** The calls of the message that is on its way. */
  #sent: readonly Queued[] | undefined;
  #isWatching = false;
  #isPlanned = false;

  /** The link of a handle. Clients that were opened with the same one share messages. */
  static of(catalog: CatalogHandle, clock: Clock): CatalogLink {
    const known = links.get(catalog);
    if (known?.clock === clock) return known;
    const link = new CatalogLink(catalog, clock);
    links.set(catalog, link);
    return link;
  }

  private constructor(catalog: CatalogHandle, clock: Clock) {
    this.#catalog = untracedActor(catalog);
    this.clock = clock;
    this.drained = Reflect.get(catalog, Symbol.for('muster.drained')) as AbortSignal | undefined;
  }

  /**
   * From now on the link sends only `nack`. Other calls wait for the job's kill instead of failing, so that the job's
   * caller gets `maintenance`, and knows that it may call again.
   */
  halt(): void {
    this.#isHalted = true;
  }

  /** Returns a unique number, by which the catalog recognizes a repeated call. */
  newKey(): number {
    return (this.#lastKey += 1);
  }

  /** Makes one call. All calls can be repeated without harm, which is what happens after a lost answer. @throws BatchError */
  async ask<O extends Op>(
    given: O,
    bounds: CallBounds = {},
    silenceMs: number | undefined = bounds.timeout,
  ): Promise<ResultOf<O>> {
    const op = 'rows' in given && isUncounted(given.rows) ? { ...given, isUncounted: true } : given;
    const { timeout = defaultTimeout, signal } = bounds;
    const start = this.clock.now();
    // A timeout of 0 asks for one answer.
    const [until, limit] = [start + timeout, silenceMs ? start + silenceMs : Infinity];
    return this.#withRetries(op, until, signal, async (call) => {
      if (signal?.aborted) throw cancelled(signal);
      return accepted<O>(await this.#enqueue(call, limit, signal));
    });
  }

  /** Makes a call that waits for rows or room. @throws BatchError `timeout` */
  async wait<O extends Op>(op: O, bounds: WaitBounds = {}): Promise<Exclude<ResultOf<O>, 'empty' | 'full'>> {
    const { timeout = Infinity, signal, closed } = bounds;
    const until = this.clock.now() + timeout;
    // Most calls need not wait, and so can share a message.
    let answer: ResultOf<O> = await this.ask(op, { timeout: Math.max(timeout, defaultTimeout), signal }, timeout);
    let waiter: number | undefined;
    const waitOnce = async (call: O): Promise<void> => {
      const left = until - this.clock.now();
      if (left <= 0) throw new BatchError('timeout', `${op.op} waited for ${timeout} ms`);
      if (signal?.aborted) throw cancelled(signal);
      if (closed?.aborted) throw new BatchError('closed');
      const over = new AbortController();
      const timer =
        left === Infinity ? undefined : this.clock.after(Math.min(left + silentMs, 2 ** 30), () => over.abort());
      const release = timeout === Infinity ? undefined : holdProcess();
      try {
        const parked = {
          ...call,
          waiter: (waiter ??= this.newKey()),
          ...(answer === 'full' && left > parkMs && { returns: true }),
        };
        answer = accepted<O>(await this.#park(parked, Math.min(left, parkMs), over, [signal, closed]));
        const hasLeft = signal?.aborted === true || closed?.aborted === true || this.#isHalted;
        const undo = hasLeft ? undoOf(op, answer) : undefined;
        if (undo !== undefined) {
          answer = 'empty' as ResultOf<O>;
          await this.ask(undo, { timeout: stopMs });
        }
      } catch (error) {
        if (![over.signal, signal, closed].some((one) => one?.aborted)) throw error;
      } finally {
        timer?.cancel();
        release?.();
      }
    };
    // oxlint-disable-next-line no-unmodified-loop-condition -- waitOnce sets it
    while (answer === 'empty' || answer === 'full') await this.#withRetries(op, until, signal, waitOnce);
    return answer as Exclude<ResultOf<O>, 'empty' | 'full'>;
  }

  /**
   * Long-polls the catalog. An aborted signal asks it to answer now, since hanging up could lose rows or room that it
   * has just granted.
   */
  async #park(
    op: Op & { readonly waiter: number },
    ms: number,
    over: AbortController,
    signals: readonly (AbortSignal | undefined)[],
  ): Promise<unknown> {
    if (this.#isHalted) return new Promise(() => undefined);
    const { waiter } = op;
    const hangUp = (): void => over.abort();
    let timer: Timer | undefined;
    const stop = (): void => {
      if (op.op === 'draw') return hangUp(); // It takes nothing.
      timer ??= this.clock.after(stopMs, hangUp);
      this.#enqueue({ op: 'stop', waiter }, Infinity, undefined).catch(hangUp);
    };
    const forgets = signals.map((one) => one && onAbort(one, stop));
    try {
      return await this.#catalog.call(
        'wait',
        { op, ms },
        { signal: over.signal, timeout: Infinity, ...this.#atClose([op]) },
      );
    } finally {
      timer?.cancel();
      for (const forget of forgets) forget?.();
    }
  }

  /** A service that closes kills its jobs. With this option of a job's call, it first gives back the rows that this link has claimed. */
  #atClose(ops: readonly Op[]): object | undefined {
    if (this.drained === undefined || !ops.some(({ op }) => op === 'claim' || op === 'take')) return undefined;
    const stop: Op = { op: 'stop', since: this.#firstKey, waiter: this.#lastKey };
    return { [Symbol.for('muster.atClose')]: { id: this.#firstKey, job: 'ask', args: [stop] } };
  }

  #withRetries<O extends Op, T>(
    op: O,
    deadline: number,
    signal: AbortSignal | undefined,
    send: (call: O) => Promise<T>,
  ): Promise<T> {
    const policy = { clock: this.clock, backoff, deadline, signal, isTemporary: isPassing };
    return callWithRetry((attempt) => send(attempt === 0 ? op : asRetry(op)), policy).catch(throwBatchError);
  }

  #enqueue(op: Op, limit: number, signal: AbortSignal | undefined): Promise<OpOutcome> {
    return new Promise((resolve, reject) => {
      if (this.#isHalted && op.op !== 'nack') return;
      this.#queue.push({ op, limit, signal, resolve, reject });
      if (this.#isPlanned) return;
      this.#isPlanned = true;
      queueMicrotask(() => {
        this.#isPlanned = false;
        this.#send();
      });
    });
  }

  #send(): void {
    if (this.#sent !== undefined || this.#queue.length === 0) return;
    // If an answer is too large, all calls of its message are repeated, and a put or a room would be there twice.
    const ops = this.#queue.slice(0, this.#maxCalls).map(({ op }) => op);
    const listing = ops.some(isAdding) ? ops.findIndex(isListing) : -1;
    const sent = this.#queue.splice(0, listing === -1 ? this.#maxCalls : Math.max(1, listing));
    if (this.#queue.length === 0) this.#maxCalls = maxOps;
    this.#sent = sent;
    if (!this.#isWatching) this.#watch();
    const next = (): void => {
      this.#sent = undefined;
      this.#send();
    };
    this.#catalog
      .call(
        'ask',
        sent.map(({ op }) => op),
        { timeout: Infinity, ...this.#atClose(ops) },
      )
      .then(
        (answers) => sent.forEach(({ resolve }, at) => resolve((answers as OpOutcome[])[at] as OpOutcome)),
        (error: unknown) => this.#failed(sent, error),
      )
      // If calls wait, callers that have an answer now can join them with their next one.
      .finally(() => (this.#queue.length === 0 ? next() : this.clock.soon(next)))
      .catch(() => undefined);
  }

  /** Ends the calls whose bounds are over while a message has no answer. One timer serves all messages. */
  #watch(): void {
    const sent = this.#sent;
    this.#isWatching = sent !== undefined;
    if (sent === undefined) return;
    this.clock.after(silentMs, () => {
      const waits = ({ op, limit, signal, reject }: Queued): boolean => {
        if (signal?.aborted === true) reject(cancelled(signal));
        else if (limit <= this.clock.now()) reject(new BatchError('timeout', `the catalog has not answered ${op.op}`));
        else return true;
        return false;
      };
      if (this.#sent === sent) {
        sent.forEach(waits);
        this.#queue = this.#queue.filter(waits);
      }
      this.#watch();
    });
  }

  /** If calls or their answers cannot travel together, they are sent again in smaller groups, so that each fails only by itself. */
  #failed(sent: readonly Queued[], error: unknown): void {
    if (sent.length === 1 || !isUnsendable(error)) return sent.forEach(({ reject }) => reject(error));
    this.#maxCalls = Math.ceil(sent.length / 2);
    this.#queue.unshift(...sent.map((call) => ({ ...call, op: asRetry(call.op) })));
  }
}

/** Whether a call or its answer is too large for a message, or has a value that cannot travel. */
export const isUnsendable = (error: unknown): error is ClusterError =>
  error instanceof ClusterError && error.code === 'not_serializable';

function throwBatchError(cause: unknown): never {
  if (cause instanceof BatchError) throw cause;
  if (!isUnsendable(cause)) throw new BatchError('unavailable', messageOf(cause), { cause });
  const text = `${cause.text.replace(/\.$/, '')}; if it is too large, take fewer rows at a time`;
  throw new BatchError('bad_request', text, { cause });
}

/** Whether the answer grows with the catalog. */
const isListing = (op: Op): boolean =>
  'from' in op || (op.op === 'locate' && op.rows === undefined) || (op.op === 'keys' && op.tokens === undefined);

/** Gives back what a call has got after its caller has left. */
function undoOf({ op }: Op, answer: unknown): Op | undefined {
  const { claim, put = 0, room } = answer as Partial<Claimed & Begun & Reserved>;
  if (op === 'claim' && claim !== undefined) return { op: 'nack', claim, isUntried: true };
  if (room !== undefined) return { op: 'leave', room };
  return put === 0 ? undefined : { op: 'abandon', put };
}

/** Marks a call as a retry, since a claim whose answer was lost may already hold rows. Other calls are idempotent. */
function asRetry<O extends Op>(op: O): O {
  if (op.op === 'draw') return { ...op, seen: undefined }; // A catalog that restarts counts anew.
  return op.op === 'claim' || op.op === 'take' ? { ...op, isAgain: true } : op;
}

function accepted<O extends Op>(answer: unknown): ResultOf<O> {
  if (!isRefused(answer)) return answer as ResultOf<O>;
  const { refused, detail }: Refused = answer;
  throw new BatchError(refused, detail);
}

const cancelled = (signal: AbortSignal): BatchError =>
  new BatchError('cancelled', undefined, { cause: signal.reason as unknown });
