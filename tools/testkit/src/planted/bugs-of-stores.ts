import { LruCache } from '@muster/base';
import { Store } from '@muster/store';
import type { Planted } from './breaking.ts';
import { swap } from './breaking.ts';

/** Bugs in a store outside the cluster. They are planted to test the simulation's checker. */
export const bugsOfStores: readonly Planted[] = [
  {
    name: 'dropped-value-comes-back',
    breaks: 'A dropped value cannot be read any more, not even from a cache.',
    plant: () => swap(LruCache.prototype, 'delete', () => () => undefined),
  },
  {
    name: 'refused-put-succeeds',
    breaks: 'A put succeeds only if the store has kept the value.',
    plant: () =>
      swap(
        Store.prototype,
        'put',
        (real) =>
          async function put(this: Store, value, options) {
            try {
              return await real.call(this, value, options);
            } catch {
              return this.ref(`shared.${'A'.repeat(22)}`);
            }
          } as Store['put'],
      ),
  },
];
