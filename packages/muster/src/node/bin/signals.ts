// Receives the signals of `muster-worker` from the very start of its process.
import { processes, releaseSignal, reserveSignal } from '@muster/base';

const { end, reload } = processes.signals;

/**
 * An event with the effect of SIGTERM. The program around a node emits it instead of a signal, which the jobs module
 * would see too.
 */
const endEvent = 'muster:end';

const heard: readonly string[] = [...end, reload, 'SIGUSR2', endEvent];

/** `isReal` is false if this process has emitted it. */
type Handle = (signal: string, isReal: boolean) => void;

/**
 * Handles a node's signals before its modules are loaded. Without a listener, SIGHUP would end a starting node, and the first process
 * of a container would ignore a SIGTERM.
 */
export class Signals {
  readonly #hasProfiler = process.listenerCount('SIGUSR2') > 0;
  #isHungUp = false;
  #handle: Handle = (signal) => {
    if (signal === reload) this.#isHungUp = true;
    else if (!this.isForProfiler(signal)) process.exit(0); // No job runs yet. The reaper and the watchdogs end all started processes.
  };

  constructor() {
    for (const signal of heard) reserveSignal(signal, (name) => this.#handle(signal, name !== undefined));
  }

  /** SIGUSR2 does not end the node if a tool that Node has loaded first listens for it. */
  isForProfiler(signal: string): boolean {
    return signal === 'SIGUSR2' && this.#hasProfiler;
  }

  /** Passes signals to the node, including an earlier SIGHUP. */
  handle(handle: Handle): void {
    this.#handle = handle;
    if (this.#isHungUp) handle(reload, true);
  }

  /** Restores the default behaviour, because there will be no node. */
  release(): void {
    for (const signal of heard) releaseSignal(signal);
  }
}
