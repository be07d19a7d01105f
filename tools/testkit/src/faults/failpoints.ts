// Lets the simulation's seed decide when failpoints fire. A failpoint triggers a rare but legal event in the real code.
import type { Chance, Failpoint } from '@muster/rexi';
import { chance, failpoints, systemClock } from '@muster/rexi';
import type { Random } from '../simulation/random.ts';

export const failpointNames: readonly Failpoint[] = Object.keys(failpoints) as Failpoint[];

/** Whether the code under test has failpoints. Production builds have none. */
const areThere = chance({ ...systemClock, chance: () => true }, 'early-flush', 1);

/** The share of enabled failpoints. The effect of one is easier to see while few others fire. */
const share = 1 / 4;

/** Decides whether failpoints of the code under test fire, and counts them. The seed determines the result. */
export class Failpoints {
  /** How often each has fired. Absent: never. */
  readonly fired: Map<Failpoint, number> = new Map();
  /** Random numbers for each enabled failpoint, so that they do not influence each other. */
  readonly #on: Map<Failpoint, Random> = new Map();

  /** `some`: the enabled failpoints. Default: depends on the seed. @throws Error if the code has no failpoints */
  constructor(random: Random, some?: readonly Failpoint[]) {
    if (!areThere && some !== undefined && some.length > 0)
      throw new Error('The code was loaded without failpoints; run node with --conditions=@muster/failpoints.');
    for (const point of failpointNames) {
      const stream = random.fork(point);
      if (some?.includes(point) ?? stream.chance(share)) this.#on.set(point, stream);
    }
  }

  readonly chance: Chance = (point, probability) => {
    const fires = this.#on.get(point)?.chance(probability) ?? false;
    if (fires) this.fired.set(point, (this.fired.get(point) ?? 0) + 1);
    return fires;
  };
}
