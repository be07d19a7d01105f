import { AsyncLocalStorage } from 'node:async_hooks';

const readers: AsyncLocalStorage<() => void> = new AsyncLocalStorage();

/**
 * Calls `interrupted` if a source that `read` consumes ends before it is complete. Such an end is no error, and the async context
 * carries it through the generators that users put around their sources.
 */
export function watchingInterruption<T>(read: () => T, interrupted: () => void): T {
  return readers.run(interrupted, read);
}

/** The source that is being read ends only because this service does. */
export function reportInterruption(): void {
  readers.getStore()?.();
}
