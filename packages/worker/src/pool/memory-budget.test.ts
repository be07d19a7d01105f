import type { Clock } from '@muster/rexi';
import { expect, it } from 'vitest';
import { MemoryBudget } from './memory-budget.ts';

it.each([
  { memory: 'ample', used: 10, takesMs: 0, again: 50 },
  { memory: 'ample', used: 10, takesMs: 10, again: 200 },
  { memory: 'ample', used: 10, takesMs: 100, again: 500 },
  { memory: 'half used', used: 50, takesMs: 100, again: 50 },
])(
  'With $memory memory, a measurement that takes $takesMs ms is repeated after $again ms',
  ({ used, takesMs, again }) => {
    let now = 0;
    const begun: number[] = [];
    const measure = (): number => {
      begun.push(now);
      now += takesMs;
      return used * 2 ** 20;
    };
    const memory = { limit: 100 * 2 ** 20, nodes: 1, used: measure, of: () => undefined };
    const budget = new MemoryBudget({ now: () => now } as Clock, memory, new Set());
    for (; begun.length < 2; now += 1) budget.freeCapacity([], false);
    expect(begun).toEqual([0, takesMs + again]);
  },
);
