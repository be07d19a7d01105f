/**
 * Holds a workflow run's lock for this process: no other process executes the run until this one lets go, or is
 * replaced by force.
 *
 * The lock is an open stream (`#hold`) from the run's owner, a durable actor. Each write carries a fencing token.
 * `#keepAsking` probes the owner, and `contact` gives a signal that aborts when this process may have lost the run.
 */
import { ClusterError, onAbort, pause, type Clock, type Timer } from '@muster/base';
import { isPassing, untracedActor } from '@muster/actor/builtin';
import type { Draft } from '../document/owner.ts';
import { EngineError } from '../errors.ts';
import { WakeUp } from '../wake-up.ts';
import type { LogLine } from './lines.ts';
import type { RunView, Taken, FencingToken } from './live-run.ts';
import { OwnerClient, runsKind } from './owner-client.ts';
import type { WithActors } from './owner-client.ts';
import { cutOffMs, doubt, jobsEndAfter, returnMs, searchMs, thisProcess, waiting } from './presence.ts';
import type { Reply } from './reply.ts';
import { explained, valueOf } from './reply.ts';
import { valuesIn } from './rows.ts';
import type { Command, RunEvent } from './records.ts';
import type { Completion, Holding, Opening } from './runs.ts';

/** For calls that may have to wait for the process that last executed a run. */
export interface WaitOptions {
  /** Ends the wait; the call then fails with `cancelled`. */
  readonly signal?: AbortSignal | undefined;
  /** Is told when a wait begins, with a sentence for people. */
  readonly onWait?: ((message: string) => void) | undefined;
}

export interface OwnershipOptions extends WaitOptions {
  readonly cluster: WithActors;
  readonly run: string;
  readonly clock: Clock;
  readonly isForced?: boolean;
  readonly isDryRun?: boolean;
  /** How the execution begins, if the run turns out to be new. */
  readonly opening?: Opening | undefined;
  readonly onCommand?: (command: Command) => void;
  /** Another process has the run. */
  readonly onLoss?: (error: unknown) => void;
}

/**
 * If this many owners in a row lose the log while they wait, the owner that the executing process uses keeps taking it
 * back.
 */
const maxDoubts = 3;

/** Milliseconds without the owner after which people are told. */
const noticeMs = 5_000;

/** Milliseconds between an answer of the owner and the next question whether it still answers. */
const askMs = 2_000;

export class Ownership {
  readonly #options: OwnershipOptions;
  readonly #client: OwnerClient;
  readonly #end: AbortController = new AbortController();
  #holding: Promise<void> = Promise.resolve();
  #token: FencingToken = { fence: 0 };
  #batches: number = 0;
  /** Aborted while this process is cut off from the owner. */
  #contact: AbortController = new AbortController();
  /** The timers that abort it: after the session with the owner's node, and after the last question that the owner has answered. */
  #cutOff: Timer | undefined;
  #silence: Timer | undefined;
  /** Set while this process has no stream from the owner. */
  #notice: Timer | undefined;
  readonly #back: WakeUp = new WakeUp();

  private constructor(options: OwnershipOptions) {
    this.#options = options;
    this.#client = new OwnerClient(options.cluster, options.run, options.clock);
  }

  /** @throws EngineError `busy`, `cancelled` */
  static async take(options: OwnershipOptions): Promise<{ readonly owner: Ownership; readonly taken: Taken }> {
    const owner = new Ownership(options);
    const { signal } = options;
    const todo = 'That has ended only this wait for it, and nothing was changed.';
    if (signal?.aborted === true) throw new EngineError('cancelled', { todo });
    let forget: (() => void) | undefined;
    const taken = await new Promise<Taken>((resolve, reject) => {
      const giveUp = (): void => {
        owner.#end.abort();
        reject(new EngineError('cancelled', { todo }));
      };
      forget = signal && onAbort(signal, giveUp);
      owner.#holding = owner.#hold(resolve).catch((error: unknown) => {
        reject(error);
        if (owner.fence !== 0 && !owner.#end.signal.aborted) options.onLoss?.(error);
      });
    }).finally(() => forget?.());
    if (options.isDryRun !== true) void owner.#keepAsking();
    return { owner, taken };
  }

  get fence(): number {
    return this.#token.fence;
  }

  /** Waits until the run is surely with this process. Resolves with a signal that is aborted when another one may get it. */
  async contact(signal: AbortSignal): Promise<AbortSignal> {
    while (this.#contact.signal.aborted && !signal.aborted) await this.#back.next(signal);
    return this.#contact.signal;
  }

  /**
   * Waits until the owner says that the run is with this process, or until the signal is aborted. A process that comes back to the
   * nodes may get a job started before it hears that it has lost the run. @throws EngineError `taken_over`
   */
  async confirm(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    while (!signal.aborted) {
      try {
        return void valueOf(await this.#ask(signal));
      } catch (error) {
        if (!signal.aborted && !isPassing(error)) throw explained(error);
        await pause(50, { clock, signal, holdsProcess: true });
      }
    }
  }

  /** Waits until no job of an earlier process runs any more, or until the signal is aborted. */
  async outlive(taken: Taken, signal: AbortSignal | undefined): Promise<void> {
    const { clock, onWait } = this.#options;
    const ms = jobsEndAfter(taken);
    if (ms === 0) return;
    onWait?.(waiting(ms));
    await pause(ms, { clock, signal, holdsProcess: true });
  }

  #ask(signal: AbortSignal): Promise<unknown> {
    const { cluster, run } = this.#options;
    return untracedActor(cluster.actor(runsKind, run)).call(
      'note',
      { ...this.#token, events: [] },
      { signal, timeout: Infinity },
    );
  }

  /**
   * Probes the owner regularly. An owner that is cut off from its log answers nothing, and ends only after the store's
   * `timeout`, which may be long.
   */
  async #keepAsking(): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#end;
    for (;;) {
      await pause(askMs, { clock, signal });
      if (signal.aborted) return;
      const asked = clock.now();
      const answer = (await this.#ask(signal).catch(() => undefined)) as Reply | undefined;
      if (answer?.is === 'error') this.#contact.abort();
      else if (answer !== undefined && this.#notice === undefined) this.#onOwnerAnswered(asked);
    }
  }

  #onOwnerLost({ code, text }: ClusterError): void {
    const { clock, onWait } = this.#options;
    this.#notice ??= clock.after(noticeMs, () => onWait?.(`Waiting for the owner of the run. ${text}`));
    // The owner has ended, lacks its log, or has moved, and the next one waits for this process.
    if (['executor_lost', 'unavailable', 'maintenance'].includes(code)) return;
    this.#cutOff ??= clock.after(cutOffMs, () => this.#contact.abort());
  }

  #stopTimers(): void {
    for (const timer of [this.#cutOff, this.#silence, this.#notice]) timer?.cancel();
    this.#cutOff = this.#silence = this.#notice = undefined;
  }

  /**
   * Notes that the owner has answered. The timeout counts from the request, since this process may have been paused
   * since the answer.
   */
  #onOwnerAnswered(asked: number): void {
    const { clock, isDryRun } = this.#options;
    this.#stopTimers();
    if (isDryRun !== true && !this.#end.signal.aborted) {
      const left = asked + searchMs - clock.now();
      if (left <= 0) return this.#contact.abort();
      this.#silence = clock.after(left, () => this.#contact.abort());
    }
    if (this.#contact.signal.aborted) this.#contact = new AbortController();
    this.#back.all();
  }

  /** @throws EngineError `taken_over` */
  async note(events: readonly RunEvent[]): Promise<void> {
    await this.#client.value('note', { ...this.#token, events });
  }

  /** Adds lines to the log of the run, once, however often the message is repeated. @throws EngineError `taken_over` */
  async write(lines: readonly LogLine[]): Promise<void> {
    this.#batches += 1;
    await this.note([{ is: 'lines', lines, batch: this.#batches }]);
  }

  /**
   * Resolves with the checkpoints that it outdates, or with `ended` if the owner has recorded its `end`.
   * @throws EngineError `conflict`, `taken_over`, …
   */
  async complete(completion: Omit<Completion, keyof FencingToken>): Promise<readonly string[] | 'ended'> {
    const answer = await this.#client.value('complete', { ...this.#token, ...completion });
    return (answer as string[] | 'ended' | undefined) ?? [];
  }

  /** Gives a dry run its own document, in which only the first `kept` checkpoints are completed. */
  async rehearse(kept: number): Promise<void> {
    await this.#client.value('rehearse', { ...this.#token, kept });
  }

  /** Changes the document of a dry run. @throws EngineError `conflict`, … */
  async commit(draft: Draft): Promise<void> {
    await this.#client.commit(draft);
  }

  async report(view: RunView | undefined): Promise<void> {
    await this.#client.value('report', { ...this.#token, view });
  }

  /** Deletes the run. @throws EngineError `taken_over` */
  async remove(): Promise<void> {
    await this.#client.value('remove', this.#token);
  }

  /** Lets go of the run. */
  async close(): Promise<void> {
    // Without a reason, it would make an error with its stack.
    this.#end.abort('closed');
    await this.#holding;
    this.#stopTimers();
  }

  /**
   * Keeps the stream of the lock open. It reconnects if the owner moves or restarts, which does not change who has the
   * run.
   */
  async #hold(taken: (taken: Taken) => void): Promise<void> {
    const { isForced, isDryRun = false, opening, onCommand, onWait, clock } = this.#options;
    const by = thisProcess();
    const { signal } = this.#end;
    let doubts = 0;
    let hasTold = false;
    while (!signal.aborted) {
      // A process whose owner keeps taking the log back does not hang: it ends its jobs when it has lost the run.
      const waits = isForced !== true || doubts < maxDoubts - 1;
      const known = this.fence === 0 ? { isForced, waits, opening: opening?.event, id: opening?.id } : this.#token;
      try {
        let isFirst = true;
        // A process that takes the run may wait long for that. It records something before it starts a job.
        const asked = this.fence === 0 ? undefined : clock.now();
        const holding: Holding = { by, isDryRun, inRows: true, ...known };
        for await (const value of valuesIn(this.#client.stream('hold', holding, signal))) {
          if (value === doubt.value) {
            doubts += 1;
            if (doubts === 1) onWait?.(waiting(returnMs));
            if (doubts < maxDoubts) continue;
            throw new EngineError('busy', {
              detail: 'a process on a node that this one cannot reach',
              todo: 'Wait until it has finished, or cancel the run from a machine that reaches all nodes.',
            });
          }
          if (!isFirst) onCommand?.(value as Command);
          else {
            const first = value as Taken;
            this.#token = { fence: first.fence, id: first.id };
            this.#onOwnerAnswered(asked ?? clock.now());
            taken(first);
          }
          isFirst = false;
        }
        if (!signal.aborted) throw new EngineError('taken_over');
      } catch (error) {
        if (signal.aborted) return;
        if (!isPassing(error)) throw explained(error);
        if (this.fence !== 0 && error instanceof ClusterError) this.#onOwnerLost(error);
        if (this.fence === 0 && !hasTold && error instanceof ClusterError && error.detail === 'log') {
          hasTold = true;
          onWait?.(`Waiting for the log of the run. ${error.text}`);
        }
        await pause(50, { clock, signal, holdsProcess: true });
      }
    }
  }
}
