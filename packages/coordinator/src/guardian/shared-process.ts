// Lets all coordinators of a process share one guardian process: routes each guardian's messages, and ends the process
// after the last one.
import type { ClusterError } from '@muster/base';
import type { OpenWaiting } from '@muster/rexi';
import type { Socket } from 'node:net';
import type { GuardianEvents, GuardianProcess } from './guardian-supervisor.ts';
import type { FromProcess, ToProcess, Wants } from './pipe.ts';

/** A started process for guardians. */
export interface StartedProcess {
  send(line: ToProcess): void;
  /** Hands a connection over, as the answer to `wants`. */
  give(ask: number, socket: Socket): void;
  /** No more guardians will be added. The process exits after the last one. */
  end(): void;
  /** Sends SIGKILL. */
  kill(): void;
}

export interface ProcessEvents {
  said(line: FromProcess): void;
  /** The process has exited and all its output was read, or it could not be started. Called once, as the last event. */
  exited(why?: ClusterError): void;
}

export interface SharedProcessOptions {
  readonly start: (events: ProcessEvents) => StartedProcess;
  /** Calls `run` after a delay. */
  readonly later: (run: () => void) => void;
}

interface Guardian {
  readonly events: GuardianEvents;
  readonly openWaiting: OpenWaiting | undefined;
  readonly gone: Promise<void>;
  readonly leave: () => void;
}

/**
 * One process for the guardians of all coordinators in this process. Otherwise, a service that reconnects at each hot
 * reload would start another process each time.
 */
export class SharedProcess {
  readonly #options: SharedProcessOptions;
  readonly #process: StartedProcess;
  readonly #guardians: Map<number, Guardian> = new Map();
  /** The connections that guardians wait for. */
  readonly #wanted: Map<number, AbortController> = new Map();
  #last = 0;
  /** Whether it accepts no more guardians. */
  isOver = false;

  constructor(options: SharedProcessOptions) {
    this.#options = options;
    this.#process = options.start({
      said: ([number, message]) => {
        if (message.is === 'gone') this.#gone(number);
        else if (message.is === 'wants') void this.#give(message, this.#guardians.get(number)?.openWaiting);
        else if (message.is === 'wants-no-more') this.#wanted.get(message.ask)?.abort();
        else this.#guardians.get(number)?.events.said(message);
      },
      exited: (why) => this.#exited(why),
    });
  }

  /** Adds a guardian. */
  add(events: GuardianEvents, openWaiting?: OpenWaiting): GuardianProcess {
    const number = (this.#last += 1);
    let leave = (): void => undefined;
    const gone = new Promise<void>((resolve) => (leave = resolve));
    this.#guardians.set(number, { events, openWaiting, gone, leave });
    return {
      send: (message) => this.#process.send([number, message]),
      kill: async () => {
        this.#kill(number);
        await gone;
      },
    };
  }

  /** Ends a process that was started ahead, unless it has a guardian by now. Resolves when it has ended. */
  async endIfUnused(): Promise<void> {
    if (this.isOver || this.#guardians.size > 0) return;
    this.isOver = true;
    await this.add({ said: () => undefined, exited: () => undefined }).kill();
  }

  /** Opens a connection that a guardian wants, and hands it over. If there is none in time, the guardian asks again. */
  async #give({ ask, name }: Wants, openWaiting: OpenWaiting | undefined): Promise<void> {
    const lost = new AbortController();
    this.#wanted.set(ask, lost);
    try {
      const socket = await openWaiting?.(name, lost.signal);
      if (socket !== undefined) this.#process.give(ask, socket);
    } catch (error) {
      if (!lost.signal.aborted) throw error;
    } finally {
      this.#wanted.delete(ask);
    }
  }

  /**
   * Ends one guardian, because the others still need the process. If it does not answer, the process was stopped, and
   * is killed with all of them.
   */
  #kill(number: number): void {
    if (!this.#guardians.has(number)) return;
    if (this.#guardians.size === 1) return this.#process.kill();
    this.#process.send([number, { do: 'abort' }]);
    this.#options.later(() => this.#guardians.has(number) && this.#process.kill());
  }

  #gone(number: number): void {
    // The last guardian has ended only when the process has, because a closed handle must leave nothing behind.
    if (this.#guardians.size > 1) return this.#leave(number);
    this.isOver = true;
    this.#process.end();
  }

  #exited(why: ClusterError | undefined): void {
    this.isOver = true;
    for (const lost of this.#wanted.values()) lost.abort();
    for (const number of [...this.#guardians.keys()]) this.#leave(number, why);
  }

  #leave(number: number, why?: ClusterError): void {
    const guardian = this.#guardians.get(number);
    this.#guardians.delete(number);
    guardian?.events.exited(why);
    guardian?.leave();
  }
}
