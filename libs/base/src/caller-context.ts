import { AsyncResource } from 'node:async_hooks';

/** Avoids a finalizer per resource, because nobody listens for its destruction. */
const manual = { requireManualDestroy: true };

/** Without `hasRef`, Jest reports a resource as an open handle. */
class Scope extends AsyncResource {
  hasRef(): boolean {
    return false;
  }
}

/**
 * Captures the async context in which it is created, with its `AsyncLocalStorage` stores. Callbacks run in this context,
 * whichever message has triggered them, and cannot change it for the next one.
 */
export class CallerContext {
  readonly #resource: AsyncResource = new Scope('MusterCaller', manual);

  run<T>(run: () => T): T {
    // Before Node 24, `enterWith` changes the current resource, so each run gets its own.
    return this.#resource.runInAsyncScope(() => new Scope('MusterCallback', manual).runInAsyncScope(run));
  }

  /** Binds a function to this context. */
  bind<Args extends unknown[]>(call: (...args: Args) => void): (...args: Args) => void {
    return (...args) => this.run(() => call(...args));
  }
}
