import { Random } from '../../simulation/random.ts';
import type { RunRequest } from './run.ts';
import type { Scenario } from './scenario.ts';

/**
 * Chooses the scenarios and seeds of `muster-chaos`, from `seed` alone. Each scenario comes once before any is
 * repeated.
 */
export function planOf(seed: number, runs: number, from: readonly Scenario[]): RunRequest[] {
  const random = new Random(seed);
  const drawn: Scenario[] = [];
  while (drawn.length < runs && from.length > 0) drawn.push(...random.shuffled(from));
  return drawn.slice(0, runs).map((scenario, i) => ({ scenario, seed: seed + i }));
}
