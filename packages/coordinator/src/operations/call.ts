import type { ClusterError, ErrorCode, Exit, Rows, Timer } from '@muster/rexi';
import { onAbort } from '@muster/rexi';
import type { RequestPlan } from '../explain/request-plan.ts';
import type { Incarnation, OpenRequest } from '../hub/incarnation.ts';
import type { SentCast } from '../request/attempts.ts';
import type { RequestSpec } from '../request/request-spec.ts';
import { Request } from '../request/request.ts';
import type { CastHandler } from '../session/casts.ts';
import { maxArgs, staysInOrder } from '../session/casts.ts';

const settled = Promise.resolve();
const none: readonly never[] = [];

/** Runs a request for the value of one part. */
export function callFor(incarnation: Incarnation, spec: RequestSpec<unknown>, signal?: AbortSignal): Promise<unknown> {
  if (!isPlain(spec) || !incarnation.hasRoomFor(spec)) return valueOf(new Request(incarnation, spec), signal);
  return new Promise((resolve) => new DirectCall(incarnation, spec, signal, resolve).begin());
}

/** Whether the request needs nothing but one small cast, as long as all goes well. */
function isPlain(spec: RequestSpec<unknown>): boolean {
  const { hedge, retry, trace, explain, after, isOrder, messageTimeout, args } = spec;
  const hasExtras =
    (hedge ?? retry ?? trace ?? explain ?? after ?? isOrder) !== undefined || messageTimeout !== Infinity;
  return !hasExtras && args.length <= maxArgs && !staysInOrder(spec);
}

async function valueOf(request: Request<unknown>, signal: AbortSignal | undefined): Promise<unknown> {
  if (signal !== undefined) request.endWith(signal);
  const values = await request.pull();
  request.end();
  return values?.[0];
}

/**
 * The usual course of a call: one cast to a node that is up, and its value. Whatever else happens, a `Request` takes over from there,
 * so no failure is handled here. Making one for each call would take a fifth of the coordinator's time.
 */
class DirectCall implements OpenRequest, CastHandler {
  readonly isOrder = false;
  readonly #in: Incarnation;
  readonly #spec: RequestSpec<unknown>;
  readonly #signal: AbortSignal | undefined;
  readonly #resolve: (value: unknown) => void;
  readonly #began: number;
  #hasBegun = false;
  #timer: Timer | undefined;
  #unlisten: (() => void) | undefined;
  /** Undefined: its cast has not left. */
  #sent: SentCast | undefined;
  #successor: Request<unknown> | undefined;

  constructor(
    incarnation: Incarnation,
    spec: RequestSpec<unknown>,
    signal: AbortSignal | undefined,
    resolve: (value: unknown) => void,
  ) {
    this.#in = incarnation;
    this.#spec = spec;
    this.#signal = signal;
    this.#resolve = resolve;
    this.#began = incarnation.clock.now();
  }

  get priority(): number {
    return this.#spec.priority;
  }

  get isChild(): boolean {
    return this.#spec.isChild === true;
  }

  get hasBegun(): boolean {
    return this.#successor?.hasBegun ?? this.#hasBegun;
  }

  /** The incarnation must have room for it. */
  begin(): void {
    const { job, parts, timeout } = this.#spec;
    void this.#in.admit(this);
    this.#hasBegun = this.#in.areUp(parts) && this.#in.isStream(job) === false;
    if (!this.#hasBegun) return void this.#handOver();
    if (timeout !== Infinity) this.#timer = this.#in.clock.after(timeout, () => this.#handOver().expire());
    const signal = this.#signal;
    // A request that finds its signal aborted ends at once.
    if (signal !== undefined) this.#unlisten = onAbort(signal, () => this.#handOver());
    // As in any request, the caller's code ends first. It may be running inside an event of the node.
    void settled.then(() => this.#cast());
  }

  #cast(): void {
    if (this.#successor !== undefined) return;
    const { job, args, inlineUpTo, priority, timeout, parts } = this.#spec;
    const [part] = parts;
    const node = this.#in.node(part?.nodes[0] ?? '');
    if (part === undefined || node?.takesJobs !== true || !this.#in.guardian.has(1)) return void this.#handOver();
    const order = { job, args, inlineUpTo, trace: undefined, priority, deadline: this.#began + timeout };
    const at = this.#in.clock.now();
    try {
      const [counter = 0] = node.session.cast(order, [{ shard: part.value, handler: this }]);
      this.#sent = { node, counter, at };
      this.#spec.onCast?.(node, [counter]);
      this.#in.metrics.asked(job, 'first');
    } catch {
      this.#handOver(); // Nothing has left. The request meets the same error, and reports it.
    }
  }

  value(bytes: Uint8Array): void {
    const sent = this.#sent;
    if (sent === undefined || this.#successor !== undefined) return this.#attempt()?.value(bytes);
    try {
      this.#resolve(this.#in.codec.unpack(bytes));
    } catch {
      return this.#attempt()?.value(bytes); // The request meets the same error, and ends the session for it.
    }
    const { job, times } = this.#spec;
    const now = this.#in.clock.now();
    sent.node.circuit.worked();
    this.#in.speeds.answered(sent.node.name, job, now - sent.at, now);
    times?.add(now - sent.at);
    this.#in.metrics.over({ job, began: this.#began, rows: 1, missing: none, trace: undefined, error: undefined });
    this.#stopWatching();
    this.#in.finish(this);
  }

  init(): void {
    this.#attempt()?.init?.();
  }

  rows(message: Rows): void {
    this.#attempt()?.rows?.(message);
  }

  progress(value: Uint8Array): void {
    this.#attempt()?.progress?.(value);
  }

  log(value: Uint8Array): void {
    this.#attempt()?.log?.(value);
  }

  last(rows: number, value: Uint8Array): void {
    this.#attempt()?.last(rows, value);
  }

  exit(exit: Exit): void {
    this.#attempt()?.exit(exit);
  }

  down(error: ClusterError): void {
    this.#attempt()?.down(error);
  }

  moveTo(incarnation: Incarnation): void {
    this.#handOver().moveTo(incarnation);
  }

  currentPlan(): RequestPlan {
    return this.#handOver().currentPlan();
  }

  fail(code: ErrorCode, message: string): void {
    this.#handOver().fail(code, message);
  }

  refuse(retryAfter: number): void {
    this.#handOver().refuse(retryAfter);
  }

  /** Hands over, and returns the attempt that the cast has become. */
  #attempt(): CastHandler | undefined {
    return this.#handOver().inherited;
  }

  /** Returns the request that has taken over, now or earlier. */
  #handOver(): Request<unknown> {
    if (this.#successor !== undefined) return this.#successor;
    this.#stopWatching();
    const takeover = { entry: this, began: this.#began, hasBegun: this.#hasBegun, sent: this.#sent };
    this.#successor = new Request(this.#in, this.#spec, takeover);
    this.#resolve(valueOf(this.#successor, this.#signal));
    return this.#successor;
  }

  #stopWatching(): void {
    this.#timer?.cancel();
    this.#unlisten?.();
  }
}
