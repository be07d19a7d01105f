import { routed, StoreError, type Resolver } from '@muster/store';

const refuse = (key: string): Promise<never> =>
  Promise.reject(
    new StoreError('closed', { key, detail: 'its key names no store: give the consumer the store of the producer' }),
  );

/** Resolves references by the store that their key names, if that is open or registered in this process. */
export const unbound: Resolver = routed({ get: refuse, exists: refuse, drop: refuse });
