import { ClusterError } from '@muster/rexi';
import type { JobLimits } from '../../contract/limits.ts';
import type { Slot } from './lane.ts';
import { Lane } from './lane.ts';
import type { LaneWatch } from './lane-watch.ts';

/** How many jobs of a lane a node runs and lets wait, and their limits. */
export interface LaneOptions {
  /** Maximum number of running jobs. Default 64. */
  readonly concurrency?: number;
  /**
   * Maximum number of waiting jobs per client. Further ones are answered with `overloaded`. Default 65,536, the limit
   * of a session, so that normally only the coordinator refuses requests.
   */
  readonly queue?: number;
  /** Limits for a single run of each job, whatever the jobs declare. Default: none. */
  readonly limits?: JobLimits;
}

/** The effective settings of a lane. */
export type LaneSettings = Required<Pick<LaneOptions, 'concurrency' | 'queue'>> & Pick<LaneOptions, 'limits'>;

const defaults: LaneSettings = { concurrency: 64, queue: 65_536 };

/** The lane, client and priority of a job. Within a priority, clients take turns. */
export interface QueueKey {
  readonly lane: string;
  /** The incarnation of a coordinator, i.e. one `connect()` and the requests of its jobs. */
  readonly client: string;
  readonly priority: number;
}

interface UsedLane {
  readonly name: string;
  readonly queue: number;
  readonly slots: Lane;
}

/** Limits the running and waiting jobs of each lane. */
export class Lanes {
  readonly #options: ReadonlyMap<string, LaneOptions>;
  readonly #lanes: Map<string, UsedLane> = new Map();
  /** Caches the last lane, since each job looks its lane up three times. */
  #latest: UsedLane | undefined;
  /** Knows which lanes are down. Default: none is. */
  watch: LaneWatch | undefined;

  constructor(options: Readonly<Record<string, LaneOptions>> = {}) {
    this.#options = new Map(Object.entries(options));
  }

  /**
   * Returns a slot for a new job, at once or after a wait. The signal of `left` cancels the wait.
   * @throws ClusterError `overloaded` if too many jobs wait. Rejects with the signal's reason.
   */
  enter({ lane, client, priority }: QueueKey, left: () => AbortSignal): Slot | Promise<Slot> {
    const { slots, queue } = this.#lane(lane);
    const full = slots.waiting < queue ? undefined : this.full(lane, client);
    if (full !== undefined) throw new ClusterError('overloaded', full);
    return slots.enter(client, priority, left);
  }

  /**
   * The error if the client already has too many waiting jobs. Undefined: one more may wait. `held`: its jobs that wait
   * elsewhere.
   */
  full(lane: string, client: string, held: number = 0): string | undefined {
    const { queue: most, slots } = this.#lane(lane);
    if (slots.waitingOf(client) + held < most) return undefined;
    return `${most} jobs of this client already wait in the lane "${lane}", which is the limit.`;
  }

  /** Returns a slot for a parked job, before all new jobs. */
  reenter({ lane, client }: Omit<QueueKey, 'priority'>, left: () => AbortSignal): Slot | Promise<Slot> {
    return this.#lane(lane).slots.reenter(client, left);
  }

  /** The job of this slot waits for an executor. If a parked job needs the slot, `giveBack` is called, and says whether it has released it. @internal */
  offer(lane: string, slot: Slot, giveBack: () => boolean): void {
    this.#lane(lane).slots.offer(slot, giveBack);
  }

  /** Returns a slot for a job that has given its own back, before the others of its priority. @internal */
  enterAgain({ lane, client, priority }: QueueKey, left: () => AbortSignal): Slot | Promise<Slot> {
    return this.#lane(lane).slots.enter(client, priority + 0.5, left);
  }

  /** The settings of these lanes and of all configured ones, including defaults. */
  settings(names: Iterable<string>): Record<string, LaneSettings> {
    const lanes = [...new Set([...this.#options.keys(), ...names])].sort();
    return Object.fromEntries(lanes.map((lane) => [lane, { ...defaults, ...this.#options.get(lane) }]));
  }

  /** Number of running and waiting jobs per lane. */
  get load(): Record<string, { readonly running: number; readonly waiting: number }> {
    const lanes = [...this.#lanes.values()];
    return Object.fromEntries(
      lanes.map(({ name, slots }) => [name, { running: slots.running, waiting: slots.waiting }]),
    );
  }

  #lane(name: string): UsedLane {
    if (this.#latest?.name === name) return this.#latest;
    return (this.#latest = this.#lanes.get(name) ?? this.#open(name));
  }

  #open(name: string): UsedLane {
    const { concurrency = defaults.concurrency, queue = defaults.queue } = this.#options.get(name) ?? {};
    const lane = { name, queue, slots: new Lane(concurrency) };
    this.#lanes.set(name, lane);
    return lane;
  }
}
