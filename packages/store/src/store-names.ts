// Routes keys of the form `@name/…` to the store of this process that has that name.

import { badOptions } from '@muster/base';
import type { CallOptions } from './connector.ts';
import { StoreError } from './errors.ts';
import type { Resolver } from './object-ref.ts';

/** Finds a store of this process by name, and opens it if necessary. */
export type FindStore = (name: string) => Promise<Resolver>;

const nameForm = /^[A-Za-z0-9_-]{1,32}$/;
const keyForm = /^@([A-Za-z0-9_-]{1,32})\//;
/** Set once per process. Without the registry, no store has a name. */
let find: FindStore = (name) => Promise.reject(unknownStore(name));

/** The prefix of the store's keys. @throws ClusterError `bad_options` */
export function storePrefix(name: string): string {
  if (nameForm.test(name)) return `@${name}/`;
  throw badOptions(`The name of a store must have 1 to 32 letters, digits, - and _; got "${name}".`);
}

/** The name in a key. Undefined: the key has none, like those of a cluster. */
export function storeNameOf(key: string): string | undefined {
  return keyForm.exec(key)?.[1];
}

/** Sets the function that finds stores. The registry calls it when it is loaded. */
export function findStoresBy(own: FindStore): void {
  find = own;
}

/**
 * Returns a resolver that routes each key to the store that it names, or to `own` for keys without a name or with its `prefix`.
 */
export function routed(own: Resolver, prefix = ''): Resolver {
  const to = (key: string): Resolver | Promise<Resolver> => {
    const name = prefix !== '' && key.startsWith(prefix) ? undefined : storeNameOf(key);
    return name === undefined ? own : find(name);
  };
  /** Synchronous if possible, so that calls keep their order and reach a store before it is closed. */
  const ask = async <T>(key: string, call: (resolver: Resolver) => Promise<T>): Promise<T> => {
    const resolver = to(key);
    return call(resolver instanceof Promise ? await resolver : resolver);
  };
  return {
    get: (key: string, options: CallOptions) => ask(key, (resolver) => resolver.get(key, options)),
    exists: (key: string, options: CallOptions) => ask(key, (resolver) => resolver.exists(key, options)),
    drop: (key: string, options: CallOptions) => ask(key, (resolver) => resolver.drop(key, options)),
    prefetch(key: string, options: CallOptions): void {
      const resolver = to(key);
      if (!(resolver instanceof Promise)) return resolver.prefetch?.(key, options);
      resolver.then(
        (store) => store.prefetch?.(key, options),
        () => {}, // The following get reports the error.
      );
    },
  };
}

export function unknownStore(name: string): StoreError {
  const detail = `no store "${name}" is registered in this process: give its config() to registerStore()`;
  return new StoreError('closed', { store: name, detail });
}
