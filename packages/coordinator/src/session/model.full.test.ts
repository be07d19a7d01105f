import { rounds } from '@muster/rexi/testing';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { Ledger } from '../../test/ledger.ts';
import { command, endings, Scene } from '../../test/scene.ts';

/** Errors that a caller may get. Any other error is a bug. */
const ends =
  /^(value|done|job_failed|executor_lost|down|cancelled|closed|fenced|incomplete|timeout|unavailable|maintenance|lease_lost|killed|unreachable|overloaded)$/;

it('rule 1: whatever callers and the world do, every cast ends once, rows are a prefix, and nothing is left', async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.nat(),
      fc.array(command, { maxLength: 40 }),
      fc.constantFrom(...endings),
      async (seed, steps, ending) => {
        const ledger = new Ledger();
        const scene = new Scene(seed);
        try {
          await scene.open();
          for (const step of steps) {
            await scene.do(step);
            scene.check();
          }
          await scene.end(ending);
          scene.check();
          // A killed cast gets no final event.
          if (ending === 'close') expect(ledger.wrong).toEqual([]);
          expect(ledger.entries.filter(({ ends }) => ends.length > 1)).toEqual([]);
          for (const { end } of scene.asked) if (end !== undefined) expect(end).toMatch(ends);
        } finally {
          ledger.close();
        }
      },
    ),
    { numRuns: rounds(30, 12) },
  );
}, 600_000);
