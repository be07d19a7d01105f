import type { Timer } from '@muster/rexi';
import type { PoolSettings } from './pool-options.ts';
import type { PoolSlot } from './pool-slot.ts';

/** Time between looks in ms. They are rare while no job begins or computes, and where each of them starts a program. */
const lookMs = { often: 100, rarely: 1_000 };

/** Where the system does not say whether a process is runnable, it computes if it uses so much processor time between looks. */
const computingSeconds = 0.03;

/**
 * Lowers the priority of executors while more of them compute than there are processors, so that the agent still hears a kill.
 * The others keep the normal one, and so get their share of a busy machine. So do shared executors: they are few, and stay for later jobs.
 */
export class Priorities {
  readonly #settings: PoolSettings;
  readonly #slots: ReadonlySet<PoolSlot>;
  /** The processor time of each executor at its latest look. */
  readonly #cpu: WeakMap<PoolSlot, number> = new WeakMap();
  #next: { readonly ms: number; readonly timer: Timer } | undefined;
  #soonMs: number = lookMs.often;

  constructor(settings: PoolSettings, slots: ReadonlySet<PoolSlot>) {
    this.#settings = settings;
    this.#slots = slots;
  }

  /** The executor has got a job. */
  lent(slot: PoolSlot): void {
    if (mayLower(slot)) this.#lookIn(this.#soonMs);
  }

  stop(): void {
    this.#next?.timer.cancel();
    this.#next = undefined;
  }

  #lookIn(ms: number): void {
    if (this.#next !== undefined && this.#next.ms <= ms) return;
    this.stop();
    this.#next = { ms, timer: this.#settings.clock.after(ms, () => this.#look()) };
  }

  #look(): void {
    const { processors } = this.#settings;
    this.#next = undefined;
    const busy = [...this.#slots].filter((slot) => slot.state.is === 'exclusive' && mayLower(slot));
    if (busy.length <= processors) return;
    const before = busy.filter((slot) => slot.wasComputing);
    for (const slot of busy) slot.wasComputing = this.#computes(slot);
    for (const slot of before.filter((one) => one.wasComputing).slice(processors)) {
      slot.isLowered = true;
      slot.executor?.lower?.();
    }
    this.#lookIn(busy.filter((slot) => slot.wasComputing).length > processors ? this.#soonMs : lookMs.rarely);
  }

  #computes(slot: PoolSlot): boolean {
    const usage = slot.executor?.usage();
    if (usage === undefined) return false;
    // Only Linux tells this, and only there is a look cheap.
    if (usage.isRunnable === undefined) this.#soonMs = lookMs.rarely;
    const used = usage.cpu - (this.#cpu.get(slot) ?? usage.cpu);
    this.#cpu.set(slot, usage.cpu);
    return usage.isRunnable ?? used >= computingSeconds;
  }
}

/** All nodes wait for Muster's own actors, so those keep their priority. */
function mayLower({ executor, isLowered, isAside }: PoolSlot): boolean {
  return executor?.lower !== undefined && !isLowered && !isAside;
}
