// Locks writers out while a process opens an LMDB database. Each time lmdb 3.5 opens a database, it reads the number of the last
// transaction and stores it for all processes, without a lock. If another process commits in between, the next transaction begins
// from an older state, and that commit is lost.
import { pause, type Clock } from '@muster/base';
import { BackendError } from '../backend-error.ts';

/** A flag that all processes see at once. Each process raises its own, which falls when that process dies. */
export interface Flag {
  raise(): void;
  lower(): void;
  /** The ids of the processes that have it raised. */
  holders(): number[];
  close(): Promise<void>;
}

export interface OpenLockOptions {
  /** The path of the database, for messages. */
  readonly path: string;
  readonly writing: Flag;
  readonly opening: Flag;
  readonly clock: Clock;
}

/**
 * Milliseconds for which an opener holds up new writes until those under way have ended. After each try it lets them pass for as
 * long, so that one stopped writer does not stop all others. The later tries are for slow disks.
 */
const triesMs = [250, 500, 1_000, 2_000, 3_750, 3_750, 3_750];
/** Twice their sum. A write waits as long for an opener. */
const timeoutMs = 30_000;

interface Write {
  readonly start: () => void;
  readonly refuse: (error: unknown) => void;
  readonly since: number;
}

/**
 * Keeps the opening of a database apart from the writes of all processes. Each side raises its flag and then checks the other's,
 * so at least one sees the other. Writers give way. Nobody blocks the thread.
 */
export class OpenLock {
  readonly #options: OpenLockOptions;
  readonly #waiting: Write[] = [];
  /** Writes that have started and not ended. The flag is raised while there are any. */
  #running = 0;
  readonly #onIdle: (() => void)[] = [];

  constructor(options: OpenLockOptions) {
    this.#options = options;
  }

  /** Calls `open` while no process writes. @throws BackendError `refused` */
  async open<T>(open: () => Promise<T>): Promise<T> {
    const { opening, writing, clock } = this.#options;
    let writers: number[] = [];
    for (const ms of triesMs) {
      const until = clock.now() + ms;
      opening.raise();
      try {
        while ((writers = writing.holders()).length > 0 && clock.now() < until) await this.#pause(1);
        if (writers.length === 0) return await open();
      } finally {
        opening.lower();
      }
      await this.#pause(ms);
    }
    throw this.#stuck(writers, 'writing to');
  }

  /**
   * Calls `write` while no process opens the database, after all earlier ones. That is at the end of this tick at the earliest,
   * so that a caller that keeps computing blocks nobody.
   * @throws BackendError `refused`, if `write` was not called
   */
  write<T>(write: () => Promise<T>): Promise<T> {
    const { clock } = this.#options;
    return new Promise((resolve, refuse) => {
      const start = (): void => resolve(this.#run(write));
      if (this.#waiting.push({ start, refuse, since: clock.now() }) === 1) clock.soon(() => this.#startWaitingWrites());
    });
  }

  /** Resolves when no write waits or runs. */
  async idle(): Promise<void> {
    if (this.#running + this.#waiting.length > 0) await new Promise<void>((resolve) => this.#onIdle.push(resolve));
  }

  async close(): Promise<void> {
    await this.#options.opening.close();
    await this.#options.writing.close();
  }

  #startWaitingWrites(): void {
    const { opening, writing, clock } = this.#options;
    const writes = this.#waiting.splice(0);
    try {
      writing.raise();
      const openers = opening.holders();
      const isLate = ({ since }: Write): boolean => clock.now() - since >= timeoutMs;
      for (const write of writes) {
        if (openers.length === 0) write.start();
        else if (isLate(write)) write.refuse(this.#stuck(openers, 'opening'));
        else if (this.#waiting.push(write) === 1) void this.#pause(1).then(() => this.#startWaitingWrites());
      }
    } catch (error) {
      for (const write of writes) write.refuse(error);
    }
    this.#lowerFlagIfIdle();
  }

  async #run<T>(write: () => Promise<T>): Promise<T> {
    this.#running += 1;
    try {
      // Also after a write that throws at once, the flag must stay for the others of its tick.
      return await new Promise<T>((resolve) => resolve(write()));
    } finally {
      this.#running -= 1;
      this.#lowerFlagIfIdle();
    }
  }

  #lowerFlagIfIdle(): void {
    if (this.#running > 0) return;
    this.#options.writing.lower();
    if (this.#waiting.length === 0) for (const resolve of this.#onIdle.splice(0)) resolve();
  }

  #pause(ms: number): Promise<void> {
    return pause(ms, { clock: this.#options.clock, holdsProcess: true });
  }

  #stuck(pids: readonly number[], doing: string): BackendError {
    const what = `process ${pids.join(', ')} has been ${doing} ${this.#options.path} for ${timeoutMs / 1_000} s`;
    return new BackendError(
      'refused',
      `${what}; if it is stopped or its event loop is blocked, let it continue or end it`,
    );
  }
}
