import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { bugs, SimulatedRun } from '../../test/simulation.ts';
import type { Bug } from '../../test/simulation.ts';

const history = fc.tuple(
  fc.array(fc.nat(1_000), { minLength: 6, maxLength: 6 }),
  fc.array(fc.nat(100_000), { maxLength: 60 }),
);

function play([shape, choices]: readonly [number[], number[]], bug?: Bug): SimulatedRun {
  const run = new SimulatedRun(shape, bug);
  for (const choice of choices) run.step(choice);
  return run;
}

describe('Executions of a run that die, are stopped and taken over', () => {
  it('keep one tree, and complete a checkpoint only after all that it waits for', () => {
    let [max, owners] = [0, 0];
    fc.assert(
      fc.property(history, (steps) => {
        const { reached } = play(steps);
        max = Math.max(max, reached.completed);
        owners = Math.max(owners, reached.owners);
      }),
      { numRuns: 300 },
    );
    // Otherwise it has checked nothing.
    expect(max).toBeGreaterThan(3);
    expect(owners).toBeGreaterThan(1);
  });

  it.each(bugs)('are found to be wrong with the planted bug: %s', (bug) => {
    const { failed } = fc.check(
      fc.property(history, (steps) => void play(steps, bug)),
      { numRuns: 2_000, endOnFailure: true },
    );
    expect(failed).toBe(true);
  });
});
