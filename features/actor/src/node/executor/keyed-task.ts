// Runs a message with an idempotency key in the executor: calls the handler the first time, and repeats the stored
// reply afterwards.

import type { ClusterError } from '@muster/rexi';
import { withConversion } from '@muster/rexi';
import type { DurableState } from './durable-state.ts';
import type { Failure, RunOptions } from '@muster/worker/extension';
import { failure, FunctionTask } from '@muster/worker/extension';
import type { Serial } from './keyed-messages.ts';
import type { Reply } from './idempotency-cache.ts';

const empty = new Uint8Array(0);

const interrupted = failure(
  'job_failed',
  'A message with this idempotency key has recorded events, but was interrupted before its reply. It is not run again: read the state of the actor.',
  'interrupted',
);
const unfinished = failure('job_failed', 'Its handler has saved changes, and has not returned.', 'interrupted');
const forgotten = failure(
  'job_failed',
  'A message with this idempotency key was handled, but its reply is not kept: later replies needed the room, or it could not be stored. It is not run again.',
  'forgotten',
);

export interface MessageKey {
  readonly idempotencyKey: string;
  /** Only of a message of `ctx.send`. It is remembered instead of the key, and there is no reply. */
  readonly serial?: Serial;
  /** Whether its sender keeps it if it fails after it has saved something. Otherwise its repetition succeeds. */
  readonly keepsFailed?: boolean;
}

/** A message with an idempotency key. Its handler runs only if the actor does not know the key. */
export class KeyedTask extends FunctionTask {
  readonly #durable: Pick<DurableState, 'keyed' | 'replied'>;
  readonly #id: string;
  readonly #serial: Serial | undefined;
  readonly #keepsFailed: boolean;
  #phase: 'waiting' | 'running' | 'over' = 'waiting';

  constructor(order: RunOptions, durable: Pick<DurableState, 'keyed' | 'replied'>, key: MessageKey) {
    super(order);
    const { name, actor } = order.job;
    this.#durable = durable;
    this.#id = JSON.stringify([name.slice((actor?.kind.length ?? 0) + 1), key.idempotencyKey]);
    this.#serial = key.serial;
    this.#keepsFailed = key.keepsFailed === true;
  }

  override begin(): void {
    const { keyed } = this.#durable;
    if (this.state !== 'open') return this.skip();
    if (keyed.follow(this.#id, () => this.begin())) return;
    if (this.#serial !== undefined && this.#keepsFailed && keyed.isUnfinished(this.#serial))
      return this.#failAgain(unfinished);
    if (this.#serial !== undefined && keyed.hasReceived(this.#serial)) return this.conclude('reply', undefined);
    const reply = keyed.replyTo(this.#id);
    this.#phase = reply === undefined ? 'running' : 'over';
    if (reply !== undefined) return this.#repeat(reply);
    keyed.begin(this, this.#id, this.#serial);
    super.begin();
  }

  protected override unwind(): void {
    if (this.#phase === 'waiting') this.skip();
  }

  /** The agent fails a message whose reminder does not fit, so the value is its reply only after that is known. */
  protected override conclude(type: 'reply' | 'last', returned: unknown): void {
    const value = this.#serial === undefined ? returned : undefined;
    const refusal = this.#durable.keyed.refusalOf(this);
    if (refusal === undefined) return this.#conclude(type, value);
    void refusal.then((error) => (error === undefined ? this.#conclude(type, value) : this.#refused(error)));
  }

  #refused({ text, detail }: ClusterError): void {
    const failed = failure('overloaded', text, detail);
    this.#end(
      () => (this.#durable.keyed.hasRecorded(this) ? this.#kept('error', failed) : undefined),
      () => super.fail(failed),
    );
  }

  /** A handler that was aborted and has recorded nothing may have given up, so it runs again. */
  #conclude(type: 'reply' | 'last', value: unknown): void {
    const counts = this.state === 'open' || this.#durable.keyed.hasRecorded(this);
    this.#end(
      () => (counts ? this.#kept('value', value) : undefined),
      () => super.conclude(type, value),
    );
  }

  /** The error of an aborted handler is about the caller that has left, and is no answer for the next one. */
  protected override fail(failed: Failure): void {
    const { code, detail, message, error } = failed;
    const counts = this.state === 'open' && this.#durable.keyed.hasRecorded(this);
    this.#end(
      () => (counts ? this.#kept('error', { code, detail, message, error }) : undefined),
      () => super.fail(counts && this.#keepsFailed ? { ...failed, detail: unfinished.detail } : failed),
    );
  }

  #end(outcomeOf: () => Pick<Reply, 'is' | 'bytes'> | undefined, answer: () => void): void {
    if (this.#phase !== 'running' || this.state === 'ended') return answer();
    this.#phase = 'over';
    const outcome = outcomeOf();
    this.#durable.keyed.end(this, outcome);
    if (outcome !== undefined) this.#durable.replied();
    answer();
  }

  #kept(is: 'value' | 'error', value: unknown): Pick<Reply, 'is' | 'bytes'> {
    try {
      return { is, bytes: withConversion(true, () => this.host.plainCodec.pack(value, 'result')) };
    } catch {
      return { is: 'forgotten' }; // Its caller gets the error, or the objects that can have only one owner.
    }
  }

  #repeat({ is, bytes = empty }: Reply): void {
    const { plainCodec } = this.host;
    if (is === 'value') return this.conclude('reply', plainCodec.unpack(bytes));
    this.#failAgain(is === 'error' ? (plainCodec.unpack(bytes) as Failure) : is === 'begun' ? interrupted : forgotten);
  }

  #failAgain(failed: Failure): void {
    // No handler has thrown now, so the actor must not crash.
    this.host.send({ type: 'request', task: this.id, request: 0, operation: 'repeats', payload: empty });
    this.fail(failed);
  }
}
