// Gathers the progress and log lines of an attempt until its queue has stored them.
import { newestLines } from '../log-lines.ts';
import type { LogLine, Report } from '../protocol.ts';

/** Lines are cut down to the newest when this many have gathered. */
const maxGathered = 200;

/** What an attempt has reported, and its queue has not confirmed. */
export class AttemptReport {
  progress: Uint8Array | undefined;
  #lines: LogLine[] = [];
  #count = 0;

  log(line: LogLine): void {
    this.#count += 1;
    if (this.#lines.push(line) >= maxGathered) this.#lines = newestLines(this.#lines);
  }

  get unconfirmed(): Report {
    return { progress: this.progress, lines: newestLines(this.#lines), count: this.#count };
  }

  confirm({ progress, count }: Report): void {
    if (progress === this.progress) this.progress = undefined;
    this.#lines = this.#lines.slice(Math.max(0, this.#lines.length - (this.#count - count)));
  }
}
