// Warns the service of workflows that were interrupted by the end of their process, and that nobody continues.
import type { Clock } from '@muster/base';
import { pause, untraced } from '@muster/base';
import type { Cluster } from '../cluster/cluster.ts';
import type { ListedRun } from '@muster/workflow';
import type { Warn } from './log.ts';

interface InterruptedRunsOptions {
  readonly cluster: Pick<Cluster, 'actor'>;
  /** Whether other copies of the service may execute runs. */
  readonly hasCopies: boolean;
  readonly clock: Clock;
  readonly ending: AbortSignal;
  readonly warn: Warn;
}

/** Milliseconds between two polls. */
const pollMs = 5_000;
/**
 * How long a workflow may be without a process before the warning, in ms. The service may be about to continue it, and
 * a queue first waits for its lost job.
 */
const patienceMs = { direct: 10_000, queued: 300_000 };
const maxNamed = 20;

/** Polls the running workflows, and warns once of each interrupted one. It does not load the workflow engine. */
export class InterruptedRuns {
  readonly #options: InterruptedRunsOptions;
  /** Since when each execution has had no process. `Infinity`: the service was warned of it. */
  #since: ReadonlyMap<string, number> = new Map();
  #isDue = false;
  #isWatching = false;

  constructor(options: InterruptedRunsOptions) {
    this.#options = options;
  }

  /** A process may have ended. Polls the runs until each is executed, or was warned of. */
  async watch(): Promise<void> {
    const { clock, ending: signal } = this.#options;
    this.#isDue = true;
    if (this.#isWatching) return;
    this.#isWatching = true;
    while (this.#isDue || [...this.#since.values()].some(Number.isFinite)) {
      await pause(pollMs, { clock, signal });
      if (signal.aborted) return;
      this.#isDue = false;
      // The store reports its own outages.
      await this.#poll().catch(() => (this.#isDue = true));
    }
    this.#isWatching = false;
  }

  async #poll(): Promise<void> {
    const { hasCopies, clock, warn } = this.#options;
    const since = new Map<string, number>();
    const late: string[] = [];
    for (const { name, time, isQueued } of await this.#ask<ListedRun[]>('*', 'running')) {
      // A copy of an earlier release has its own owner of the run, from which this question would take the log.
      if (isQueued === undefined && hasCopies) continue;
      const execution = `${time} ${name}`;
      const first = this.#since.get(execution) ?? clock.now();
      if (first !== Infinity && !(await this.#ask<boolean>(name, 'isInterrupted'))) continue;
      const isLate = clock.now() - first >= patienceMs[isQueued === true ? 'queued' : 'direct'];
      if (isLate) late.push(name);
      since.set(execution, isLate ? Infinity : first);
    }
    this.#since = since;
    if (late.length === 0) return;
    warn(
      'workflows were interrupted, and nobody continues them; execute or remove each. In a queued job, a workflow continues by itself',
      { runs: late.slice(0, maxNamed).join(', '), count: late.length },
    );
  }

  async #ask<T>(run: string, handler: 'running' | 'isInterrupted'): Promise<T> {
    const owner = this.#options.cluster.actor('runs', run);
    return (await untraced(() => owner.call(handler, undefined, { timeout: 30_000 }))) as T;
  }
}
