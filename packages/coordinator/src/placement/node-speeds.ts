/** Minimum weight of a new measurement. */
const weight = 0.1;
/** Half-life of a measurement, in ms. A slow node is tried again after some time. */
const halfLife = 5_000;
/** Binary logarithm of the largest factor that one answer can show: a node is 16 times slower or faster. */
const maxLog = 4;
/** Number of jobs whose durations are kept. */
const maxJobs = 1_024;

/**
 * Measures how slow each node is, compared with the others. Durations of different jobs cannot be compared, so each
 * answer is compared with the job's average over all nodes. Without new answers, a node's value returns to 1, so that
 * it is tried again.
 */
export class NodeSpeeds {
  /** Binary logarithm of the average duration in ms, by job. Changed in place, because every call passes here. */
  readonly #jobs: Map<string, { log: number }> = new Map();
  /** Binary logarithm of the node's slowness, also changed in place. */
  readonly #nodes: Map<string, { log: number; at: number }> = new Map();

  /** An attempt at the node has answered after `ms`. */
  answered(node: string, job: string, ms: number, now: number): void {
    const log = logOf(ms);
    const average = this.#jobs.get(job);
    if (average === undefined) return this.#keep(job, log);
    const measured = log - average.log;
    average.log += weight * measured;
    this.#learn(node, measured, now);
  }

  /**
   * An attempt was cancelled after `ms` because another one was faster. It counts as if it had taken twice as long, but
   * never makes the node look faster.
   */
  cancelled(node: string, job: string, ms: number, now: number): void {
    const average = this.#jobs.get(job);
    if (average === undefined) return;
    const slower = logOf(2 * ms) - average.log;
    if (slower > Math.log2(this.slownessOf(node, now))) this.#learn(node, slower, now);
  }

  #learn(node: string, measured: number, now: number): void {
    const known = this.#nodes.get(node) ?? this.#add(node);
    const old = Math.exp((Math.LN2 * (known.at - now)) / halfLife); // Several times faster than `**`.
    const slower = Math.min(maxLog, Math.max(-maxLog, measured));
    // A new answer replaces what has faded of the old value.
    const share = Math.max(weight, 1 - old);
    const faded = known.log * old;
    known.log = faded + share * (slower - faded);
    known.at = now;
  }

  #add(node: string): { log: number; at: number } {
    const fresh = { log: 0, at: -Infinity };
    this.#nodes.set(node, fresh);
    return fresh;
  }

  /** How many times longer than others the node takes. 1: nothing is known. */
  slownessOf(node: string, now: number): number {
    const known = this.#nodes.get(node);
    return known === undefined ? 1 : 2 ** (known.log * 2 ** ((known.at - now) / halfLife));
  }

  #keep(job: string, log: number): void {
    const [oldest] = this.#jobs.keys();
    if (this.#jobs.size >= maxJobs && oldest !== undefined) this.#jobs.delete(oldest);
    this.#jobs.set(job, { log });
  }
}

function logOf(ms: number): number {
  return Math.log2(Math.max(ms, 0.1));
}
