import { operations } from '@muster/rexi';
import type { Planted } from './breaking.ts';

/** Bugs in the permissions of operators and observers. They are planted to test the simulation's checker. */
export const bugsOfOperators: readonly Planted[] = [
  {
    name: 'observer-may-kill',
    breaks: 'An observer cannot change anything.',
    plant: () => {
      const real = operations.kill;
      const table = operations as Record<string, typeof real>;
      table['kill'] = { ...real, from: [...real.from, 'observer'] };
      return () => void (table['kill'] = real);
    },
  },
];
