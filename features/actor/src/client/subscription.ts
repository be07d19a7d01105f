// The caller's side of a subscription to the messages that an actor publishes. It follows the actor through moves and
// crashes, and reports missed messages.

import type { Clock } from '@muster/base';
import { anything, backoffDelay, checkOptions, ClusterError, onAbort, pause, reportInterruption } from '@muster/base';
import type { RowSource, SubscriptionPosition, SubscriptionRow, ValueCodec } from '@muster/rexi';
import { RowReader, subscribeHandler } from '@muster/rexi';
import { checkRequest } from '@muster/coordinator';
import type { PlainActor, Published } from './typed-actor.ts';

interface SubscriptionHost {
  readonly actorAt: (node: string | undefined) => PlainActor;
  readonly clock: Clock;
  readonly codec: ValueCodec;
  /** Ends the subscription without an error, as an interruption. */
  readonly leaving: AbortSignal;
}

interface SubscriptionOptions extends SubscriptionHost {
  readonly actor: PlainActor;
  /** Ends the subscription with `cancelled`. */
  readonly signal: AbortSignal | undefined;
}

/** Milliseconds until a stream is opened again. */
const backoff = { first: 10, max: 1_000 };
/** Codes which say that the activation has ended. The first attempt to subscribe is retried only after these. */
const movedCodes: ReadonlySet<string> = new Set(['maintenance', 'executor_lost']);
/** Codes after which reopening the stream would not help. */
const permanentCodes: ReadonlySet<string> = new Set([
  'closed',
  'bad_options',
  'job_failed',
  'killed',
  'not_serializable',
  'protocol_error',
  'unknown_job',
  'version_mismatch',
]);

/**
 * Subscribes to the messages that an actor publishes. Resolves when the actor has registered the subscriber. @throws
 * ClusterError, JobError
 */
export async function subscribe(
  host: SubscriptionHost,
  options: { readonly node?: string; readonly signal?: AbortSignal } = {},
): Promise<RowReader<Published<unknown>>> {
  checkOptions(options, { node: anything, signal: anything }, { of: 'subscribe' });
  if (options.signal !== undefined) checkRequest('actor stream', subscribeHandler, { signal: options.signal });
  const subscription = new Subscription({ ...host, actor: host.actorAt(options.node), signal: options.signal });
  await subscription.open();
  return new RowReader(subscription);
}

/**
 * Reads the stream `$subscribe` of an actor. Whenever it ends, opens another one after the last message, wherever the
 * actor is then.
 */
class Subscription implements RowSource<Published<unknown>> {
  readonly job: string;
  readonly #options: SubscriptionOptions;
  readonly #ended: AbortController = new AbortController();
  readonly #unlisten: (() => void)[];
  #batches: AsyncGenerator<readonly unknown[], void> | undefined;
  #position: SubscriptionPosition | undefined;
  #attempts = 0;
  readonly #unread: Published<unknown>[] = [];

  constructor(options: SubscriptionOptions) {
    const { actor, signal, leaving } = options;
    this.#options = options;
    this.job = `${actor.kind}.${subscribeHandler}`;
    this.#unlisten = [signal, leaving].flatMap((one) => (one ? onAbort(one, () => this.end()) : []));
  }

  async open(): Promise<void> {
    const { signal, leaving } = this.#options;
    if (signal?.aborted === true || leaving.aborted) this.end();
    await this.#readUntil(() => this.#position !== undefined);
    if (this.#position === undefined) throw new ClusterError('closed', 'The cluster is shutting down or closed.');
  }

  async pull(): Promise<readonly Published<unknown>[] | undefined> {
    await this.#readUntil(() => this.#unread.length > 0);
    if (this.#options.leaving.aborted) reportInterruption();
    return this.#ended.signal.aborted ? undefined : this.#unread.splice(0);
  }

  end(): void {
    this.#ended.abort();
    for (const unlisten of this.#unlisten.splice(0)) unlisten();
  }

  async #readUntil(isEnough: () => boolean): Promise<void> {
    const { clock, signal } = this.#options;
    const ended = this.#ended.signal;
    while (!isEnough() && !ended.aborted) {
      if (await this.#read().catch((error: ClusterError) => this.#failed(error))) continue;
      this.#batches = undefined;
      await pause(backoffDelay(backoff, this.#attempts++), { clock, signal: ended, holdsProcess: true });
    }
    if (signal?.aborted === true)
      throw new ClusterError('cancelled', 'The subscription was cancelled.', { job: this.job, cause: signal.reason });
  }

  /** Returns whether the stream goes on. */
  async #read(): Promise<boolean> {
    this.#batches ??= this.#options.actor
      .stream(subscribeHandler, this.#position, { signal: this.#ended.signal })
      .batches();
    const { done = false, value: rows } = await this.#batches.next();
    for (const row of rows ?? []) this.#take(row as SubscriptionRow);
    return !done;
  }

  #failed(error: ClusterError): false {
    const goesOn = this.#position === undefined ? movedCodes.has(error.code) : !permanentCodes.has(error.code);
    if (this.#ended.signal.aborted || (goesOn && error.detail !== 'deleted')) return false;
    this.end();
    if (error.detail === 'deleted') return false;
    throw error;
  }

  #take(row: SubscriptionRow): void {
    const before = this.#position;
    if (row instanceof Uint8Array) {
      this.#position = before && { series: before.series, seen: before.seen + 1 };
      return void this.#unread.push({ message: this.#options.codec.unpack(row) });
    }
    const { series, seen, first } = row;
    const missed = before === undefined ? 0 : missedBetween(before, row);
    if (missed > 0) this.#unread.push({ missed });
    for (const message of first) this.#unread.push({ message });
    this.#position = { series, seen };
    this.#attempts = 0;
  }
}

/**
 * A durable actor keeps counting in its next activation. Any other begins a new series, and whole activations may lie
 * between the two.
 */
function missedBetween(before: SubscriptionPosition, now: SubscriptionPosition): number {
  return now.series === before.series && now.seen >= before.seen ? now.seen - before.seen : Infinity;
}
