// Reduces the faults of a failing seed of the simulation to those that the failure needs.
import type { Fault } from '../faults/fault.ts';
import type { SeedRequest } from './run-seed.ts';
import { replay } from './run-seed.ts';

/** The remaining faults of a schedule, as positions in the schedule of the seed. */
export interface Shrunk {
  readonly kept: readonly number[];
  readonly faults: readonly Fault[];
}

/** Maximum number of runs for one schedule. */
const maxRuns = 80;

/** Removes faults from a schedule, first halves and then single ones, as long as the same rule is violated. */
export async function shrink(order: SeedRequest, rule: string): Promise<Shrunk> {
  const { faults } = await replay(order);
  const pick = (some: readonly number[]): Fault[] => some.map((i) => faults[i] as Fault);
  let kept = faults.map((_, i) => i);
  let runs = 0;

  /** Removes this number of consecutive faults wherever possible. Returns whether anything was removed. */
  const leaveOut = async (size: number): Promise<boolean> => {
    const before = kept.length;
    for (let at = 0; at < kept.length && runs < maxRuns; runs += 1) {
      const without = kept.toSpliced(at, size);
      const { violations } = await replay(order, pick(without));
      if (violations.some((violation) => violation.rule === rule)) kept = without;
      else at += size;
    }
    return kept.length < before;
  };

  for (let size = faults.length; size > 1;) {
    size = Math.ceil(size / 2);
    await leaveOut(size);
  }
  while (await leaveOut(1));
  return { kept, faults: pick(kept) };
}
