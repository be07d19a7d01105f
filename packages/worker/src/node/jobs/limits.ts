import type { JobEntry, SpawnLimits } from '../../contract/executor.ts';
import type { JobLimits } from '../../contract/limits.ts';
import { sampled, strictest } from '../../contract/limits.ts';
import type { LaneOptions } from '../lanes/lanes.ts';

/** The limits of each job: those that it declares, capped by its lane and its node. */
export class Limits {
  readonly #node: JobLimits;
  readonly #lanes: Readonly<Record<string, LaneOptions>>;
  readonly #known: WeakMap<JobEntry, JobLimits> = new WeakMap();

  constructor(node: JobLimits = {}, lanes: Readonly<Record<string, LaneOptions>> = {}) {
    this.#node = node;
    this.#lanes = lanes;
  }

  of(entry: JobEntry): JobLimits {
    const known = this.#known.get(entry);
    if (known !== undefined) return known;
    const lane = Object.hasOwn(this.#lanes, entry.lane) ? this.#lanes[entry.lane]?.limits : undefined;
    const limits = strictest([this.#node, lane, entry.limits]);
    this.#known.set(entry, limits);
    return limits;
  }

  /** The start options of executors for jobs without own limits. */
  get defaultSpawnLimits(): SpawnLimits {
    return spawnLimitsOf(this.#node);
  }

  /** The names of all limits that are set anywhere, including for these jobs. */
  names(entries: Iterable<JobEntry>): Set<string> {
    const lanes = Object.values(this.#lanes).map(({ limits }) => limits ?? {});
    const jobs = [...entries].map(({ limits }) => limits ?? {});
    return new Set([this.#node, ...lanes, ...jobs].flatMap((limits) => Object.keys(limits)));
  }
}

/** Returns the limits in `names` that cannot be enforced, because the system measures only `measures`. */
export function unenforced(names: ReadonlySet<string>, measures: readonly string[]): string[] {
  return sampled.filter((name) => names.has(name) && !measures.includes(name));
}

/** The limits that are start options of an executor. */
export function spawnLimitsOf({ heap, files }: JobLimits): SpawnLimits {
  return { ...(heap !== undefined && { heap }), ...(files !== undefined && { files }) };
}
