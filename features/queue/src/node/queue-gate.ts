// The node's gate for queued jobs: holds an attempt back until its queue permits it to begin.
import type { Clock, QueuedPart, ToRunner } from '@muster/rexi';
import { queuedOf, ValueCodec, whenToAsk } from '@muster/rexi';
import { isHandedOver, type Gate, type Job } from '@muster/worker/extension';

/** A job that has no executor after one or two of these intervals is held until its queue permits it to begin. */
const pollMs = 50;
const codec = new ValueCodec();

type Attempt = { readonly queue: string; readonly fence: number };

/** Holds queued jobs back until their queue has recorded that they begin. Those that begin soon after their claim pass without that round trip. */
export class QueueGate implements Gate {
  readonly #clock: Clock;
  readonly #tell: (message: ToRunner) => void;
  readonly #held: Map<Job, Attempt & { begin?: () => void }> = new Map();
  readonly #recent: Job[] = [];

  constructor(clock: Clock, tell: (message: ToRunner) => void) {
    this.#clock = clock;
    this.#tell = tell;
  }

  enter(job: Job): void {
    const when = whenToAsk(job.task.shard);
    if (when === 'always') this.#hold(job);
    else if (when === 'late') this.#watch(job);
  }

  holds(job: Job): boolean {
    return this.#held.has(job);
  }

  ask(job: Job, begin: () => void, release: () => void): void {
    const { queue, fence } = this.#held.get(job) as Attempt;
    this.#held.set(job, { queue, fence, begin });
    job.exitListeners.unshift(() => this.#held.has(job) && release());
    this.#tell({ do: 'hold', queue, fence, isReady: true });
  }

  permit({ queue, fence }: Attempt): void {
    for (const [job, held] of this.#held) {
      if (held.fence !== fence || held.queue !== queue) continue;
      this.#held.delete(job);
      return held.begin?.();
    }
  }

  #watch(job: Job): void {
    if (this.#recent.push(job) === 1) this.#clock.after(pollMs, () => this.#poll());
  }

  #poll(): void {
    const now = this.#clock.now();
    for (const job of this.#recent.splice(0)) {
      if (job.isOver || job.began !== undefined) continue;
      if (now - job.since < pollMs || isHandedOver(job)) this.#watch(job);
      else this.#hold(job);
    }
  }

  #hold(job: Job): void {
    const attempt = attemptOf(job);
    if (attempt === undefined) return;
    this.#held.set(job, attempt);
    job.exitListeners.push(() => this.#held.delete(job));
    this.#tell({ do: 'hold', ...attempt, isReady: false });
  }
}

/** Reads the queue and fence from a job's part. Validates them, since any coordinator may have sent it. */
function attemptOf({ task }: Job): Attempt | undefined {
  try {
    const { queue, fence } = queuedOf(codec.unpack(task.shard) as QueuedPart);
    return typeof queue === 'string' && typeof fence === 'number' ? { queue, fence } : undefined;
  } catch {
    return undefined;
  }
}
