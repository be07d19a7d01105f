import type { Clock } from '@muster/rexi';
import { runOf } from '../contract/dispatch.ts';
import type { Task } from '../contract/executor.ts';
import type { ToExecutor, Verdict } from '../wire/messages.ts';
import { tuning } from './tuning.ts';

const max = tuning.prefetch;

export interface PrefetchedTasksOptions<Item> {
  readonly clock: Clock;
  readonly send: (message: ToExecutor) => void;
  /** Writes the buffered messages. Returns whether the kernel has all of it. */
  readonly flush: () => boolean;
  /** Handles all that the executor has written so far. False: that cannot be done. */
  readonly drain: () => boolean;
  /** These tasks have not begun there, and never will. */
  readonly returned: (items: readonly Item[]) => void;
}

/**
 * Keeps the agent's list of the tasks that wait inside one executor, and recalls them. `Backlog` is the other side, and `test/models/recall.pml` the model.
 *
 * The agent alone decides. A task belongs to the executor once the agent has read a clean verdict on the task before it. Until then it
 * can be recalled, even while a job blocks the executor:
 *
 *     agent      writes `hold`, then reads all verdicts, then takes back the rest and says so with `drop`
 *     executor   writes its verdict, then reads, then begins the next task unless it is held
 *
 * Each side writes before it reads, so at least one of them sees what the other wrote.
 *
 * Without prefetching, short jobs take about 1.5 times the processor time
 * (`npm run bench -- executors --only exclusive/dispatch`).
 */
export class PrefetchedTasks<Item> {
  readonly #options: PrefetchedTasksOptions<Item>;
  readonly #waiting: { readonly item: Item; readonly id: number; readonly bytes: number }[] = [];
  #bytes = 0;
  /** The latest task that was allowed to begin. */
  #due: number | undefined;
  #isBehindLarge = false;
  /** Callbacks for the end of the running recall. Undefined: there is none. */
  #recall: (() => void)[] | undefined;

  constructor(options: PrefetchedTasksOptions<Item>) {
    this.#options = options;
  }

  get size(): number {
    return this.#waiting.length;
  }

  /** Sends a task to wait in the executor. False: it does not fit now. */
  add(task: Task, item: Item): boolean {
    const bytes = bytesOf(task);
    if (this.#recall !== undefined || this.#isBehindLarge || bytes > max.bytesOfOne) return false;
    if (this.#waiting.length >= max.tasks || this.#bytes + bytes > max.bytes) return false;
    this.#waiting.push({ item, id: task.id, bytes });
    this.#bytes += bytes;
    this.#options.send(runOf(task, true, true));
    return true;
  }

  /** The agent runs this task now. Returns whether the executor has it already. */
  runs(task: Task): boolean {
    this.#isBehindLarge = bytesOf(task) > max.bytesOfOne;
    return task.id === this.#due;
  }

  /** A verdict was read. Returns the task that begins with it. */
  next(verdict: Verdict): Item | undefined {
    if (this.#waiting.length === 0) return undefined;
    // After any other verdict, the executor stops by itself.
    const next = verdict === 'clean' ? this.#waiting.shift() : undefined;
    if (next === undefined) {
      this.#takeBack();
      return undefined;
    }
    this.#bytes -= next.bytes;
    this.#due = next.id;
    return next.item;
  }

  /** Takes back all tasks that have not begun. `then` follows in this tick or the next, even if the recall takes longer. */
  recall(then?: () => void): void {
    const { clock, send, flush } = this.#options;
    if (this.#waiting.length === 0) return then?.();
    if (this.#recall === undefined) {
      this.#recall = [];
      send({ type: 'hold' });
      flush();
      // The caller may be in the middle of a message of this executor.
      clock.soon(() => this.#completeRecall());
    }
    if (then !== undefined) this.#recall.push(then);
  }

  /** Forgets the tasks that still wait, and returns them. */
  clear(): Item[] {
    this.#bytes = 0;
    return this.#waiting.splice(0).map(({ item }) => item);
  }

  #completeRecall(): void {
    const { clock, flush, drain } = this.#options;
    const isHeld = flush();
    const isCertain = (drain() && isHeld) || this.#waiting.length === 0;
    const waiting = this.#recall ?? [];
    this.#recall = isCertain ? undefined : [];
    if (isCertain) this.#takeBack();
    else clock.after(1, () => this.#completeRecall());
    for (const then of waiting) then();
  }

  #takeBack(): void {
    this.#options.send({ type: 'drop', count: this.#waiting.length });
    this.#options.returned(this.clear());
  }
}

function bytesOf({ args, shard, trace, traced }: Task): number {
  return args.length + shard.length + (trace?.tracestate?.length ?? 0) + (traced?.baggage.length ?? 0);
}
