// Formats the differences and failed seeds of `muster-differ` for the terminal.
import type { Difference } from './comparison.ts';
import type { Failure } from './differ.ts';

/** Describes a difference for people. */
export function toldDifference({ action, plain, cluster, said = [] }: Difference): string {
  const where = action === undefined ? 'After the program:' : `Action ${action} has different results:`;
  return `${where}\n    plain JavaScript: ${plain}\n    cluster:          ${cluster}${said.map((line) => `\n    error message:    ${line}`).join('')}`;
}

/** Describes a failure, with the commands that repeat it. */
export function toldFailedSeed({ seed, program, difference, isReduced, memory }: Failure): string {
  const json = JSON.stringify(program).replaceAll("'", `'\\''`);
  const again = `npm run differ --${memory ? ' --memory' : ''}`;
  return [
    `Seed ${seed} fails${isReduced ? ', and so does this smaller program' : '; it did not fail again'}:`,
    `    ${again} --seed ${seed}`,
    `    ${again} --program '${json}'`,
    toldDifference(difference),
  ].join('\n');
}
