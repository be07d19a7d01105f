import type { Clock, Entropy } from '@muster/rexi';
import type { Executor } from '../../contract/executor.ts';
import { Intensity } from '../../supervisor/intensity.ts';
import type { Backoff, Running, SupervisorRules } from '../../supervisor/spec.ts';
import type { Supervisor } from '../../supervisor/supervisor.ts';
import { startSupervisor } from '../../supervisor/supervisor.ts';

/** If more than `maxRestarts` executors die within `withinMs` while running jobs of a lane, the lane goes down. */
export const laneIntensity: { readonly maxRestarts: number; readonly withinMs: number } = {
  maxRestarts: 10,
  withinMs: 60_000,
};

/** Each lane fails separately, and is tried again after a backoff, without a limit. */
export const laneRules: SupervisorRules & { readonly backoff: Backoff } = {
  strategy: 'one-for-one',
  intensity: { maxRestarts: Infinity, withinMs: 1 },
  backoff: { firstMs: 1_000, mostMs: 60_000, jitter: 0.2 },
};

export interface LaneWatchOptions {
  readonly clock: Clock;
  readonly entropy: Entropy;
  /** A lane went down. Its jobs must end with this reason. */
  readonly tookDown: (lane: string, why: string) => void;
  /** The lane accepts jobs again. */
  readonly cameUp?: (lane: string) => void;
}

interface Lane {
  intensity: Intensity;
  /** Executors whose deaths were counted, because one death may end many jobs. */
  readonly dead: WeakSet<Executor>;
  /** Why the lane is down. Undefined: it is up. */
  down: string | undefined;
  crash: (error: Error) => void;
}

/**
 * Supervises the lanes. The pool replaces executors that die occasionally. If they keep dying under the jobs of a lane,
 * the lane fails and stays down for a while.
 */
export class LaneWatch {
  readonly #options: LaneWatchOptions;
  readonly #lanes: Map<string, Lane> = new Map();
  #supervisor: Supervisor | undefined;

  constructor(options: LaneWatchOptions) {
    this.#options = options;
  }

  async start(): Promise<Running> {
    const { clock, entropy } = this.#options;
    const supervisor = await startSupervisor({ ...laneRules, seams: { clock, entropy } });
    this.#supervisor = supervisor;
    return { stop: () => supervisor.close(), which: () => supervisor.which() };
  }

  /** Adds lanes. Existing ones stay unchanged. */
  async add(names: Iterable<string>): Promise<void> {
    for (const id of new Set(names)) {
      if (this.#lanes.has(id)) continue;
      const lane: Lane = { intensity: newIntensity(), dead: new WeakSet(), down: undefined, crash: () => undefined };
      this.#lanes.set(id, lane);
      await this.#supervisor?.add({ id, start: () => this.#begin(id, lane) });
    }
  }

  /** Why the lane accepts no jobs. Undefined: it does. */
  trouble(lane: string): string | undefined {
    return this.#lanes.get(lane)?.down;
  }

  /** Whether there are lanes, but none accepts jobs. */
  get isAllDown(): boolean {
    return this.#lanes.size > 0 && [...this.#lanes.values()].every(({ down }) => down !== undefined);
  }

  /** An executor died while running a job of the lane. */
  died(name: string, executor: Executor, cause: string): void {
    const lane = this.#lanes.get(name);
    if (lane === undefined || lane.down !== undefined || lane.dead.has(executor)) return;
    lane.dead.add(executor);
    if (lane.intensity.allows(this.#options.clock.now())) return;
    const { withinMs } = laneIntensity;
    lane.down = `The lane "${name}" is down: ${lane.intensity.count} executors died while running its jobs within ${withinMs / 1_000} s; the last cause: ${cause}.`;
    lane.crash(new Error(cause));
    this.#options.tookDown(name, lane.down);
  }

  #begin(name: string, lane: Lane): Running {
    const wasDown = lane.down !== undefined;
    lane.down = undefined;
    lane.intensity = newIntensity();
    const ended = new Promise<never>((_resolve, reject) => (lane.crash = reject));
    if (wasDown) this.#options.cameUp?.(name);
    return { ended, stop: () => undefined };
  }
}

function newIntensity(): Intensity {
  return new Intensity(laneIntensity);
}
