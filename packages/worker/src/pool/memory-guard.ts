// Ends executors before the kernel has to kill for memory, since Kubernetes and systemd then end the whole container or unit.

import type { Clock, Timer } from '@muster/rexi';
import { processes } from '../reaper/processes.ts';
import type { ContainerMemory } from './container-memory.ts';
import { containerMemory } from './container-memory.ts';
import { tasksOf } from './entries.ts';
import type { PoolEntry } from './pool-entry.ts';

const mebi = 2 ** 20;

/** About the fastest that a process fills fresh memory. The next poll comes before that could use up what is free. */
const bytesPerMs = 2 * mebi;

/** Time between two polls in ms: at least while jobs run, at least while none does, and at most. */
const pollMs = { busy: 5, idle: 100, max: 1_000 };

/** The end of a job must free this much more than is lacking. A smaller one is hardly more than its process, and not the cause. */
const minGain = 32 * mebi;

/** A process that could be ended. `state`: it has actors or queues. */
export interface Occupant {
  readonly holds: 'nothing' | 'jobs' | 'state';
  /** In bytes, with its programs. */
  readonly size: number;
}

/** The free memory below which the guard acts. That is less than `MemoryBudget` leaves, and lasts until a kill has its effect. */
function reserveOf(limit: number): number {
  return Math.min(limit / 16, 128 * mebi);
}

/**
 * The processes that must end: idle ones, and then the largest that frees enough, with state only if no other does. One with less than a
 * quarter of the memory stays until half of the reserve is gone, since the cause may be a job of another node in this container.
 */
export function chooseVictims<O extends Occupant>({ limit, free }: ContainerMemory, occupants: readonly O[]): O[] {
  const reserve = reserveOf(limit);
  const bySize = occupants.toSorted((a, b) => b.size - a.size);
  const victims: O[] = [];
  let lacking = reserve - free;
  for (const occupant of bySize) {
    if (lacking <= 0 || occupant.holds !== 'nothing') continue;
    victims.push(occupant);
    lacking -= occupant.size;
  }
  const enough = bySize.filter(({ holds, size }) => holds !== 'nothing' && size >= lacking + minGain);
  const largest = enough.find(({ holds }) => holds === 'jobs') ?? enough[0];
  if (largest !== undefined && lacking > (largest.size < limit / 4 ? reserve / 2 : 0)) victims.push(largest);
  return victims;
}

/** Polls the memory of the node's container, the more often the less is free, and performs `chooseVictims`. */
export class MemoryGuard {
  /** Whether a new spare would soon have to end again. */
  isTight = false;
  readonly #clock: Clock;
  readonly #entries: ReadonlySet<PoolEntry>;
  readonly #measure: () => ContainerMemory | undefined = containerMemory();
  /** The sizes of killed executors. Their memory is not free yet, but nothing else must end for it. */
  readonly #freeing: Map<PoolEntry, number> = new Map();
  #timer: Timer | undefined;

  constructor(clock: Clock, entries: ReadonlySet<PoolEntry>) {
    this.#clock = clock;
    this.#entries = entries;
    this.#poll();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #poll(): void {
    const { limit, free } = this.#measure() ?? { limit: Infinity, free: Infinity };
    const reserve = reserveOf(limit);
    this.isTight = free < 2 * reserve;
    if (free < reserve) this.#relieve(limit, free);
    const isBusy = [...this.#entries].some((entry) => holdsOf(entry) !== 'nothing');
    const ms = Math.max(isBusy ? pollMs.busy : pollMs.idle, (free - reserve) / bytesPerMs);
    this.#timer = this.#clock.after(Math.min(ms, pollMs.max), () => this.#poll());
  }

  #relieve(limit: number, free: number): void {
    const freeing = [...this.#freeing.values()].reduce((sum, size) => sum + size, 0);
    const occupants = [...this.#entries].flatMap((entry) => {
      const pid = entry.executor?.pid;
      if (pid === undefined || entry.state.is === 'starting' || this.#freeing.has(entry)) return [];
      return { entry, holds: holdsOf(entry), size: processes.privateMemory?.(pid) ?? 0 };
    });
    for (const { entry, size } of chooseVictims({ limit, free: free + freeing }, occupants)) {
      this.#freeing.set(entry, size);
      const breach = { limit: 'memory', used: size, most: limit, isOfContainer: true } as const;
      void entry.executor?.killFor?.(breach).then(() => this.#freeing.delete(entry));
    }
  }
}

function holdsOf(entry: PoolEntry): Occupant['holds'] {
  if (entry.state.is === 'exclusive' || entry.state.is === 'settling') return 'jobs';
  if (tasksOf(entry) === 0) return 'nothing';
  return entry.willOffer === undefined ? 'jobs' : 'state';
}
