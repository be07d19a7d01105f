// Simulates one variant of the protocol, and reports whether its claim holds.
import { simulate } from '../simulate.ts';
import type { Variant } from './variant.ts';

/** The result of a variant: the number of seeds until its claim failed, or that it held for all. */
export interface Trial {
  readonly outcome: Variant['outcome'];
  readonly seeds: number;
}

/** Runs seeds of a variant until its claim fails, up to a maximum number. */
export async function tryVariant(variant: Variant, from: number, max: number): Promise<Trial> {
  const { take, rules, faults, constants, mode = 'safety', ending = 'close' } = variant;
  const giveBack = take();
  try {
    for (let i = 0; i < max; i += 1) {
      const { violations } = await simulate({
        seed: from + i,
        // Otherwise, few jobs are killed before their cast was read.
        scenario: i % 2 === 0 ? 'mixed' : 'fickle',
        rival: false,
        faults: faults.length === 0 ? [] : { kinds: faults, every: 4_000 },
        mode,
        ending,
        ...(constants && { constants }),
      });
      if (violations.some(({ rule }) => rules.includes(rule))) return { outcome: 'fails', seeds: i + 1 };
    }
    return { outcome: 'holds', seeds: max };
  } finally {
    giveBack();
  }
}
