import type { Violation } from './violation.ts';

/** Two runs of the same seed must have the same history, and so the same hash. */
export function sameSeedSameHistory([one, other]: readonly [string, string]): Violation[] {
  if (one === other) return [];
  return [
    {
      rule: 'sameSeedSameHistory',
      at: 0,
      what: `Two runs of the same seed had different histories: ${one} and ${other}.`,
    },
  ];
}
