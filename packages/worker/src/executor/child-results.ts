import { FinalizedRefs, StoreError, type Resolver, type Store } from '@muster/store';
import type { ExclusiveOperation } from '../contract/exclusive-refs.ts';

/**
 * Tracks references to the results of child jobs. It reports each to the agent, which drops those that end with this
 * process.
 */
export function childResults(store: Store, tell: (operation: ExclusiveOperation, key: string) => void): FinalizedRefs {
  const telling = (operation: ExclusiveOperation) => (key: string) => {
    try {
      tell(operation, key);
    } catch {
      // The job or the agent has ended, so the object stays until its session ends.
    }
  };
  const resolver: Resolver = {
    get: (key, options) => store.get(key, options),
    exists: (key, options) => store.exists(key, options),
    prefetch: (key, options) => store.prefetch(key, options),
    drop: (key, options) =>
      store.drop(key, options).catch((error: unknown) => {
        if (!(error instanceof StoreError && error.code === 'foreign')) throw error;
        // It is on another node, so its drop takes the way through the coordinator.
        tell('sole', key);
        tell('sole-collected', key);
      }),
  };
  return new FinalizedRefs(resolver, true, {
    made: telling('sole'),
    exposed: telling('sole-exposed'),
    collected: telling('sole-collected'),
  });
}
