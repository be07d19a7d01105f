import type { Timer } from '@muster/rexi';
import type { PoolSettings } from './pool-options.ts';
import type { PoolEntry } from './pool-entry.ts';

/** Time between polls in ms. They are rare while no job begins or computes, and where each of them starts a program. */
const pollMs = { often: 100, rarely: 1_000 };

/**
 * Where the system does not say whether a process is runnable, it computes if it uses this much processor time between
 * polls.
 */
const computingSeconds = 0.03;

/**
 * Lowers the priority of executors while more of them compute than there are processors, so that the agent still hears a kill.
 * The others keep the normal one, and so get their share of a busy machine. So do shared executors: they are few, and stay for later jobs.
 */
export class Priorities {
  readonly #settings: PoolSettings;
  readonly #entries: ReadonlySet<PoolEntry>;
  /** The processor time of each executor at its latest poll. */
  readonly #cpu: WeakMap<PoolEntry, number> = new WeakMap();
  #next: { readonly ms: number; readonly timer: Timer } | undefined;
  #soonMs: number = pollMs.often;

  constructor(settings: PoolSettings, entries: ReadonlySet<PoolEntry>) {
    this.#settings = settings;
    this.#entries = entries;
  }

  /** The executor has got a job. */
  lent(entry: PoolEntry): void {
    if (mayLower(entry)) this.#pollIn(this.#soonMs);
  }

  stop(): void {
    this.#next?.timer.cancel();
    this.#next = undefined;
  }

  #pollIn(ms: number): void {
    if (this.#next !== undefined && this.#next.ms <= ms) return;
    this.stop();
    this.#next = { ms, timer: this.#settings.clock.after(ms, () => this.#poll()) };
  }

  #poll(): void {
    const { processors } = this.#settings;
    this.#next = undefined;
    const busy = [...this.#entries].filter((entry) => entry.state.is === 'exclusive' && mayLower(entry));
    if (busy.length <= processors) return;
    const before = busy.filter((entry) => entry.wasComputing);
    for (const entry of busy) entry.wasComputing = this.#computes(entry);
    for (const entry of before.filter((one) => one.wasComputing).slice(processors)) {
      entry.isLowered = true;
      entry.executor?.lower?.();
    }
    this.#pollIn(busy.filter((entry) => entry.wasComputing).length > processors ? this.#soonMs : pollMs.rarely);
  }

  #computes(entry: PoolEntry): boolean {
    const usage = entry.executor?.usage();
    if (usage === undefined) return false;
    // Only Linux tells this, and only there is a poll cheap.
    if (usage.isRunnable === undefined) this.#soonMs = pollMs.rarely;
    const used = usage.cpu - (this.#cpu.get(entry) ?? usage.cpu);
    this.#cpu.set(entry, usage.cpu);
    return usage.isRunnable ?? used >= computingSeconds;
  }
}

/** All nodes wait for built-in actors, so those keep their priority. */
function mayLower({ executor, isLowered, isBuiltin }: PoolEntry): boolean {
  return executor?.lower !== undefined && !isLowered && !isBuiltin;
}
