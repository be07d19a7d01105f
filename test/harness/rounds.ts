import { availableParallelism } from 'node:os';

const given = process.env['TEST_ROUNDS'] ?? '1';
const factor = Number(given);
if (!Number.isInteger(factor) || factor < 1) throw new Error(`TEST_ROUNDS must be a positive integer, not "${given}".`);

/** How often a long test repeats something: as often as CI has time for, times `TEST_ROUNDS`. */
export function rounds(inCi: number): number {
  return inCi * factor;
}

/** Options of `muster-sim` that leave a processor to the file that runs beside it. */
export const threads: readonly string[] = ['--threads', String(Math.max(1, availableParallelism() - 1))];
