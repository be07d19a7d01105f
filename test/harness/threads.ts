import { availableParallelism } from 'node:os';

/** Options of `muster-sim` that leave a processor to the file that runs beside it. */
export const threads: readonly string[] = ['--threads', String(Math.max(1, availableParallelism() - 1))];
