// Writes the faults of a simulated run into its history, and undoes lasting faults when their time is over.
import type { Facts } from '../history/history.ts';
import type { World } from '../simulation/world.ts';
import type { Fault, FaultKind } from './fault.ts';

/**
 * The targets of a fault: `c` the coordinator's process, `g` its guardian, `w1` a node, `x w1` its executors, `r w1` its reaper,
 * `s w1` the store of its objects, `s` the shared one, `net w1` the path between it and the coordinator's machine.
 */
type Target = string;

/** Records faults with their targets and durations, and undoes those that last. */
export class FaultRecorder {
  /** Number of effective faults by kind. */
  readonly fired: Map<FaultKind, number> = new Map();
  /** No more faults may start. */
  over = false;
  #numbers = 0;
  readonly note: (event: string, facts?: Facts) => void;
  readonly #world: World;
  readonly #lasting: Set<() => void> = new Set();

  constructor(world: World) {
    this.#world = world;
    this.note = world.history.observer('faults');
  }

  /** Records a fault whose effects may appear for `ms` milliseconds. Returns its number in the history. */
  begin(fault: Fault, hits: readonly Target[], ms: number): number {
    this.count(fault.kind);
    return this.arm(fault, hits, ms);
  }

  /** The same for a fault that only counts if it has an effect. */
  arm(fault: Fault, hits: readonly Target[], ms: number): number {
    const { at, ...facts } = fault;
    const number = (this.#numbers += 1);
    this.note('fault', { ...facts, number, planned: at, hits, ms });
    return number;
  }

  count(kind: FaultKind): void {
    this.fired.set(kind, (this.fired.get(kind) ?? 0) + 1);
  }

  /** Records a fault that is undone after `ms` milliseconds, or at the end of the run. */
  last(fault: Fault & { readonly ms: number }, hits: readonly Target[], undo: () => void): void {
    const number = this.begin(fault, hits, fault.ms);
    const end = this.until(() => {
      undo();
      this.note('over', { number });
    });
    this.#world.after(fault.ms, end);
  }

  /** A function that undoes something once. It is called at the end of the run at the latest. */
  until(undo: () => void): () => void {
    const end = (): void => {
      if (this.#lasting.delete(end)) undo();
    };
    this.#lasting.add(end);
    return end;
  }

  /** Undoes all lasting faults now. */
  end(): void {
    this.over = true;
    for (const end of this.#lasting) end();
  }
}
