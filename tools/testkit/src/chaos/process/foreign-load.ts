import { availableParallelism } from 'node:os';
import { running, variableOf } from './machine.ts';
import { setTimeout as pause } from 'node:timers/promises';

/** Interval between two samples in ms. */
const every = 200;
/** If other programs have this number of running processes per processor on average, lateness proves nothing. */
const max = 0.25;

/** Counts how many processes of other programs want a processor. While they do, delays are not judged. */
export class ForeignLoad {
  #looks = 0;
  #seen = 0;
  #over = false;
  readonly #isOwn: (pid: number) => boolean;

  /** Begins to count. The processes of the lab have `temporary` as their TMPDIR. */
  constructor(temporary: string) {
    this.#isOwn = (pid) => variableOf(pid, 'TMPDIR') === temporary;
    void this.#count();
  }

  /** Whether the machine was so busy since the start that lateness proves nothing. */
  get busy(): boolean {
    return isBusy(this.#seen, this.#looks, availableParallelism());
  }

  async #count(): Promise<void> {
    while (!this.#over) {
      this.#looks += 1;
      this.#seen += running().filter((pid) => pid !== process.pid && !this.#isOwn(pid)).length;
      await pause(every);
    }
  }

  end(): void {
    this.#over = true;
  }
}

/** `seen`: the total number of processes that wanted a processor in all samples. */
export function isBusy(seen: number, looks: number, processors: number): boolean {
  return seen > max * processors * looks;
}
