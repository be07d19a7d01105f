// Decides, around each handler of a durable actor, when its state is checked for changes, and whether they are saved or
// undone.

import type { HostedTask, LoadedJob } from '@muster/worker/extension';
import { notSerializable, RunningTask } from '@muster/worker/extension';
import { isSubscription, remindOf } from '../define/commands.ts';
import type { DurableState } from './durable-state.ts';
import type { Mutex } from './mutex.ts';
import { unviewed } from './state-guard.ts';

interface DirtyCheckOptions {
  readonly actor: RunningTask;
  readonly durable: DurableState;
  readonly mutex: Mutex;
  /** The running messages by their numbers. */
  readonly messages: ReadonlyMap<number, RunningTask>;
  readonly crash: (error: unknown) => void;
}

/**
 * Decides when the state of a user's durable actor is checked for changes, and whether they are saved or undone. A
 * state without events is checked when a handler or a timer ends, and before either lets others see it. So all changes
 * up to then are saved together.
 *
 * Changes are undone if they cannot be saved, or if a message fails that will be retried. That happens in place only
 * while no other handler runs, whose changes would be lost with them.
 */
export class DirtyCheckScheduler {
  readonly #options: DirtyCheckOptions;
  /** Why the changes of this running message cannot be saved. It fails when its handler has ended. */
  #refusal: { readonly of: RunningTask; readonly error: unknown } | undefined;
  /**
   * The deletion that each running handler has requested, by its context. Only for handlers that are retried or kept if
   * they fail.
   */
  readonly #deletions: WeakMap<object, (() => void) | undefined> = new WeakMap();

  constructor(options: DirtyCheckOptions) {
    this.#options = options;
    if (options.durable.stored === undefined) return;
    options.durable.output.beforeShowing = (id) => {
      const by = options.messages.get(id);
      // Published changes are captured already, and there may be a thousand subscribers.
      return (by !== undefined && isSubscription(by.job)) || this.mayShow(by);
    };
  }

  /** Wraps a handler. However it ends, its changes are settled before that is reported. */
  around(run: LoadedJob['run'], { stream, name, actor }: LoadedJob): LoadedJob['run'] {
    const { durable } = this.#options;
    const isReminder = name === remindOf(actor?.kind ?? '');
    const isConcurrent = actor?.concurrent === true;
    const ended = (message: RunningTask | undefined, hasFailed: boolean): void => this.#ended(message, hasFailed);
    const messageOf = (ctx: object): RunningTask | undefined => this.#messageOf(ctx);
    if (stream)
      return async function* (args, ctx) {
        const end = durable.guard?.begin(isConcurrent);
        let result: unknown;
        let fault: Error | undefined;
        try {
          result = yield* run(args, ctx) as AsyncGenerator;
        } finally {
          fault = end?.();
          ended(messageOf(ctx), false);
        }
        if (fault !== undefined) throw fault;
        return result;
      };
    return async (args, ctx) => {
      const message = messageOf(ctx);
      if (isReminder && message !== undefined) durable.keyed.comesAgain(message);
      if (message !== undefined && durable.keyed.isRepeatable(message)) this.#deletions.set(ctx, undefined);
      let result: unknown;
      try {
        result = await (durable.guard?.watch(isConcurrent, () => run(args, ctx)) ?? run(args, ctx));
        this.#deletions.get(ctx)?.();
      } catch (error) {
        ended(messageOf(ctx), true);
        throw error;
      } finally {
        this.#deletions.delete(ctx);
      }
      ended(messageOf(ctx), false);
      if (isReminder && message !== undefined && message.state !== 'ended') durable.handled(message);
      // Packing through views would be slow.
      return durable.guard === undefined ? result : unviewed(result);
    };
  }

  /** A reminder or a sent message deletes its actor only when its handler has returned, or nothing would be left to repeat. */
  delete({ context }: HostedTask, erase: () => void): void {
    if (this.#deletions.has(context)) this.#deletions.set(context, erase);
    else erase();
  }

  /**
   * Records the changes. False: that is impossible, so the message fails, or else the actor crashes and continues with
   * its saved state.
   */
  capture(by: HostedTask | undefined): boolean {
    const { actor, durable, mutex } = this.#options;
    if (actor.state === 'ended') return true;
    const author = authorOf(mutex, by) ?? actor;
    try {
      if (this.#refusal !== undefined) throw this.#refusal.error;
      durable.capture(author);
      return true;
    } catch (error) {
      // Messages that it has sent or published must not be saved without the state.
      durable.keyed.discard();
      this.#refusal ??= { of: author, error };
      if (this.#refusal.of !== author || !this.#isAlone(author)) this.#crashIfRefused();
      return false;
    }
  }

  /** Like `capture`, after `terminate`, when no message is left that could fail. */
  captureLast(failed: (error: unknown) => void): void {
    const { actor, durable } = this.#options;
    try {
      if (actor.state !== 'ended' && this.#refusal === undefined) durable.capture(actor);
    } catch (error) {
      failed(error);
    }
  }

  /**
   * Like `capture`, before a request or a row. A handler that is refused there would wait for ever, so the actor
   * crashes.
   */
  mayShow(by: HostedTask | undefined): boolean {
    if (this.capture(by)) return true;
    this.#crashIfRefused();
    return false;
  }

  /** Like `capture`, for a handler that can get the error. @throws why its changes cannot be saved */
  expectCaptured(by: HostedTask): void {
    if (!this.capture(by)) throw this.#refusal?.error;
  }

  #ended(message: RunningTask | undefined, hasFailed: boolean): void {
    const { durable } = this.#options;
    const isAlone = message !== undefined && this.#isAlone(message);
    const comesAgain = hasFailed && isAlone && durable.keyed.mayUndo(message);
    if (comesAgain && this.#refusal === undefined) return this.#undo(message);
    if (this.capture(message)) return;
    const refusal = this.#refusal;
    if (!isAlone || refusal?.of !== message) return this.#crashIfRefused();
    this.#refusal = undefined;
    this.#undo(message);
    durable.keyed.end(message, undefined);
    message.lose(notSerializable(refusal.error));
  }

  #undo(message: RunningTask): void {
    const { durable, crash } = this.#options;
    if (!durable.undo(message))
      crash(new Error(`The changes of "${message.job.name}" can only be undone by a restart.`));
  }

  #crashIfRefused(): void {
    const { actor, durable, crash } = this.#options;
    if (this.#refusal === undefined) return;
    const { of, error } = this.#refusal;
    durable.keyed.drop();
    if (of !== actor) of.lose(notSerializable(error));
    crash(error);
  }

  /** Whether it is a message, and no other code of the actor is under way. */
  #isAlone(message: RunningTask): boolean {
    const { mutex, messages } = this.#options;
    if (!messages.has(message.id) || (mutex.owner ?? message) !== message) return false;
    for (const other of messages.values()) if (other !== message && !isSubscription(other.job)) return false;
    return true;
  }

  #messageOf(ctx: object): RunningTask | undefined {
    const { mutex, messages } = this.#options;
    if (mutex.owner instanceof RunningTask && mutex.owner.context === ctx) return mutex.owner;
    for (const message of messages.values()) if (message.context === ctx) return message;
    return undefined;
  }
}

/**
 * The message that owns the changes: the one that occupies the actor, whichever task exposes them. They must be saved
 * with its idempotency key.
 */
export function authorOf({ owner }: Mutex, by: HostedTask | undefined): RunningTask | undefined {
  return [owner, by].find((task): task is RunningTask => task instanceof RunningTask && task.state !== 'ended');
}
