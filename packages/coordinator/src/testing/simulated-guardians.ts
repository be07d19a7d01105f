import type { Clock, Entropy, Transport } from '@muster/rexi';
import { Guardian } from '../guardian/guardian.ts';
import type { FromGuardian, ToGuardian } from '../guardian/pipe.ts';
import type { GuardianEvents, GuardianProcess, SpawnGuardian } from '../guardian/guardian-supervisor.ts';

export interface SimulatedGuardiansOptions {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly transport: Transport;
}

/** Runs guardians in this process. Their pipes are calls through `clock.soon`. */
export class SimulatedGuardians {
  readonly #options: SimulatedGuardiansOptions;
  /** All guardians, in the order of their start. */
  readonly all: SimulatedGuardian[] = [];

  constructor(options: SimulatedGuardiansOptions) {
    this.#options = options;
  }

  get alive(): SimulatedGuardian[] {
    return this.all.filter(({ exit }) => exit === undefined);
  }

  /** The `spawn` seam for a coordinator. */
  readonly spawn: SpawnGuardian = (events) => {
    const guardian = new SimulatedGuardian(this.#options, events);
    this.all.push(guardian);
    return guardian;
  };
}

/** A guardian and its pipe. */
export class SimulatedGuardian implements GuardianProcess {
  /** Its exit code or signal. Undefined: it is running. */
  exit: 0 | 3 | 'SIGKILL' | undefined;
  /** The lines that it received and sent. */
  readonly told: ToGuardian[] = [];
  readonly said: FromGuardian[] = [];
  readonly #options: SimulatedGuardiansOptions;
  readonly #events: GuardianEvents;
  readonly #gone: Promise<void>;
  #left: () => void = () => undefined;
  #guardian: Guardian | undefined;
  #pipeEnded = false;
  #stopped = false;

  /** Created by `SimulatedGuardians`. */
  constructor(options: SimulatedGuardiansOptions, events: GuardianEvents) {
    this.#options = options;
    this.#events = events;
    this.#gone = new Promise((resolve) => (this.#left = resolve));
  }

  send(message: ToGuardian): void {
    if (this.#pipeEnded) return;
    this.#options.clock.soon(() => {
      if (this.exit !== undefined || this.#stopped) return;
      this.told.push(message);
      if (message.do === 'begin') this.#begin(message);
      else this.#guardian?.told(message);
    });
  }

  kill(): Promise<void> {
    if (this.exit === undefined) {
      this.#guardian?.abort('the guardian was killed');
      this.#exited('SIGKILL');
    }
    return this.#gone;
  }

  /** Simulates SIGSTOP: it reads nothing any more. */
  stop(): void {
    this.#stopped = true;
  }

  /** The coordinator has died. The guardian still reads what was written before. */
  coordinatorDied(): void {
    this.#pipeEnded = true;
    this.#options.clock.soon(() => {
      if (this.exit !== undefined) return;
      if (this.#guardian === undefined) this.#exited(0);
      else this.#guardian.pipeEnded();
    });
  }

  #begin(message: Extract<ToGuardian, { do: 'begin' }>): void {
    const say = (line: FromGuardian): void => {
      this.said.push(line);
      this.#options.clock.soon(() => !this.#pipeEnded && this.#events.said(line));
    };
    this.#guardian = new Guardian({ ...this.#options, begin: message, say, exit: (code) => this.#exited(code) });
  }

  /** The exit event follows after its last message. */
  #exited(exit: NonNullable<SimulatedGuardian['exit']>): void {
    this.exit = exit;
    this.#options.clock.soon(() => {
      if (!this.#pipeEnded) this.#events.exited();
      this.#left();
    });
  }
}
