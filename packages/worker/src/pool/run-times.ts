/** A job is quick if it ends within this time in ms. */
const quickMs = 1;

/** A quick run earns its name a point, and others cost some. A name is short while it has any. */
const points = { least: -8, first: 12, most: 24, slow: 2, stuck: 12 };

/** `untried`: it may be short, but has yet to show that. */
export type Pace = 'short' | 'untried' | 'long';

/** Learns which jobs are usually short. It counts runs instead of adding up times, since a busy machine stretches some of them. */
export class RunTimes {
  readonly #names: Map<string, { points: number; pace: Pace }> = new Map();

  paceOf(name: string): Pace {
    return this.#names.get(name)?.pace ?? 'untried';
  }

  /** `hasWaited`: more processes would have used its time, so all of it counts. Returns whether the job is long from now on. */
  ran(name: string, ms: number, hasWaited: boolean): boolean {
    if (hasWaited && ms >= 0) return this.#add(name, Math.max(-points.stuck, 1 - (points.slow * ms) / quickMs));
    return this.#add(name, ms <= quickMs ? 1 : -points.slow);
  }

  /** A run has held others up. Returns whether the job is long from now on. */
  stuck(name: string): boolean {
    return this.#add(name, -points.stuck);
  }

  clear(): void {
    this.#names.clear();
  }

  #add(name: string, earned: number): boolean {
    let known = this.#names.get(name);
    if (known === undefined) this.#names.set(name, (known = { points: points.first, pace: 'untried' }));
    const before = known.pace;
    known.points = Math.max(points.least, Math.min(points.most, known.points + earned));
    if (known.points > points.first) known.pace = 'short';
    else if (known.points <= 0) known.pace = 'long';
    return known.pace === 'long' && before !== 'long';
  }
}
