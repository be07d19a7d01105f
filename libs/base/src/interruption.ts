// Lets a source, such as a subscription to an actor, tell its reader that it ended early because the service is
// stopping.
import { AsyncLocalStorage } from 'node:async_hooks';

const readers: AsyncLocalStorage<() => void> = new AsyncLocalStorage();

/**
 * Calls `interrupted` if a source that `read` consumes ends before it is complete. Such an end is no error, and the async context
 * carries it through the generators that users put around their sources.
 */
export function watchingInterruption<T>(read: () => T, interrupted: () => void): T {
  return readers.run(interrupted, read);
}

/** Tells the current reader that its source ends only because this service is stopping. */
export function reportInterruption(): void {
  readers.getStore()?.();
}
