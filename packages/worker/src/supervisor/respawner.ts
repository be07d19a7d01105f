import { backoffDelay } from '@muster/base';
import type { Clock, Timer } from '@muster/rexi';
import type { ChildProcess } from 'node:child_process';

export interface Spawned {
  readonly child: Pick<ChildProcess, 'kill' | 'pid'>;
  /** Resolves with what has happened to the process. */
  readonly ended: Promise<string>;
}

interface RespawnerOptions<Process> {
  readonly clock: Clock;
  readonly backoff: { readonly first: number; readonly max: number };
  /** Time between two calls of `isHung`. */
  readonly checkMs: number;
  /** Undefined: no process is needed now. An error counts as a death. */
  readonly spawn: () => Process | undefined;
  /** Whether a process that was silent for this long must be killed. */
  readonly isHung: (silentMs: number) => boolean;
  /** Called for each end that a restart follows. */
  readonly died: (why: string) => void;
}

/** Keeps one child process running: kills it if it falls silent, and starts another one when it has ended. */
export class Respawner<Process extends Spawned> {
  current: Process | undefined;
  readonly #options: RespawnerOptions<Process>;
  #deaths = 0;
  #silentMs = 0;
  #isStopped = false;
  /** The next check while there is a process, otherwise the restart. */
  #timer: Timer | undefined;

  constructor(options: RespawnerOptions<Process>) {
    this.#options = options;
  }

  start(): void {
    if (this.#isStopped || this.current !== undefined) return;
    this.#timer?.cancel();
    try {
      this.current = this.#options.spawn();
    } catch (error) {
      return this.#ended(`cannot be started: ${String(error)}`);
    }
    if (this.current === undefined) return;
    void this.current.ended.then((why) => this.#ended(why));
    this.heard();
    this.#watch();
  }

  heard(): void {
    this.#silentMs = 0;
  }

  resetBackoff(): void {
    this.#deaths = 0;
  }

  stopRestarting(): void {
    this.#isStopped = true;
    if (this.current === undefined) this.#timer?.cancel();
  }

  /** Waits for the end of the process, which its owner has asked for, and kills it after `ms`. */
  async close(ms: number): Promise<void> {
    this.stopRestarting();
    this.#timer?.cancel();
    this.#timer = this.current && this.#options.clock.after(ms, () => this.current?.child.kill('SIGKILL'));
    await this.current?.ended;
  }

  /**
   * Checks regularly whether the process hangs. It counts checks instead of reading the clock, so that a pause of the
   * parent does not count as silence.
   */
  #watch(): void {
    const { clock, checkMs, isHung } = this.#options;
    this.#timer = clock.after(checkMs, () => {
      if (isHung((this.#silentMs += checkMs))) this.current?.child.kill('SIGKILL');
      else this.#watch();
    });
  }

  #ended(why: string): void {
    const { clock, backoff, died } = this.#options;
    this.#timer?.cancel();
    this.current = undefined;
    if (this.#isStopped) return;
    died(why);
    this.#timer = clock.after(backoffDelay(backoff, this.#deaths), () => this.start());
    this.#deaths += 1;
  }
}
