import fc from 'fast-check';
import { expect, it } from 'vitest';
import { largeMemory } from './large-memory.ts';
import { Spill } from './spill.ts';

const size = 40_000;

it('Arguments come back as they were, in any order, whether they have stayed in memory or not', () => {
  const steps = fc.array(fc.tuple(fc.constantFrom('add', 'read', 'release'), fc.nat()), { maxLength: 60, size: 'max' });
  fc.assert(
    fc.property(fc.nat(3), steps, (budget, list) => {
      const spill = new Spill(budget * size);
      const live: { readonly fill: number; readonly args: Uint8Array }[] = [];
      for (const [fill, [step, pick]] of list.entries()) {
        const holder = live[pick % live.length];
        if (step === 'add' || holder === undefined) {
          const args = largeMemory.take(size).subarray(0, size).fill(fill);
          largeMemory.hold(args);
          for (const each of [
            { fill, args },
            { fill, args },
          ]) {
            live.push(each);
            spill.offer(each);
          }
        } else if (step === 'read') expect(Buffer.alloc(size, holder.fill).equals(holder.args)).toBe(true);
        else {
          live.splice(live.indexOf(holder), 1);
          spill.release(holder);
        }
      }
      for (const holder of live) spill.release(holder);
    }),
  );
});
