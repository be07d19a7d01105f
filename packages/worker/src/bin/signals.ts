import { processes } from '../reaper/processes.ts';

const { end, reload } = processes.signals;

/**
 * Handles a node's signals before its modules are loaded. Without a listener, SIGHUP would end a starting node, and the first process
 * of a container would ignore a SIGTERM.
 */
export class Signals {
  #isHungUp = false;
  #handle: (signal: string) => void = (signal) => {
    if (signal === reload) this.#isHungUp = true;
    else process.exit(0); // No job runs yet. The reaper and the watchdogs end all started processes.
  };
  readonly #listeners = [...end, reload].map((signal) => ({ signal, hear: (): void => this.#handle(signal) }));

  constructor() {
    for (const { signal, hear } of this.#listeners) process.on(signal, hear);
  }

  /** Passes signals to the node, including an earlier SIGHUP. */
  handle(handle: (signal: string) => void): void {
    this.#handle = handle;
    if (this.#isHungUp) handle(reload);
  }

  /** Restores the default behaviour, because there will be no node. */
  release(): void {
    for (const { signal, hear } of this.#listeners) process.off(signal, hear);
  }
}
