// Samples the CPU demand of other programs, so that chaos tests do not fail for delays on a busy machine.
import { availableParallelism } from 'node:os';
import { running, variableOf } from './machine.ts';
import { setTimeout as pause } from 'node:timers/promises';

/** Interval between two samples in ms. */
const every = 200;
/** Above this average of other running processes per processor, a missed deadline does not count as a failure. */
const maxForeignPerProcessor = 0.25;

/** Counts how many processes of other programs want a processor. While they do, delays are not judged. */
export class ForeignLoad {
  #samples = 0;
  #seen = 0;
  #isEnded = false;
  readonly #isOwn: (pid: number) => boolean;

  /** Begins to count. The lab's own processes have `temporary` as their TMPDIR. */
  constructor(temporary: string) {
    this.#isOwn = (pid) => variableOf(pid, 'TMPDIR') === temporary;
    void this.#count();
  }

  /** Whether the machine was so busy since the start that lateness proves nothing. */
  get busy(): boolean {
    return isBusy(this.#seen, this.#samples, availableParallelism());
  }

  async #count(): Promise<void> {
    while (!this.#isEnded) {
      this.#samples += 1;
      this.#seen += running().filter((pid) => pid !== process.pid && !this.#isOwn(pid)).length;
      await pause(every);
    }
  }

  end(): void {
    this.#isEnded = true;
  }
}

/** `seen`: the total number of processes that wanted a processor in all samples. */
export function isBusy(seen: number, looks: number, processors: number): boolean {
  return seen > maxForeignPerProcessor * processors * looks;
}
