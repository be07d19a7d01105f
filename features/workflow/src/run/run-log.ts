/** Filters the log lines of a workflow's execution by level, and sends them to the run's owner in batches. */
import type { Clock, Timer } from '@muster/base';
import type { Level, LogLine } from './lines.ts';
import { areLight, isAtLeast, linesAtOnce } from './lines.ts';

/** Milliseconds after which lines are sent to the owner of the run. */
const flushMs = 100;

/** Collects the lines of all jobs of an execution, in order, on their way to the owner of the run. */
export class RunLog {
  readonly #clock: Clock;
  readonly #send: (lines: readonly LogLine[]) => Promise<void>;
  readonly #levels: Map<string | undefined, Level> = new Map([[undefined, 'info']]);
  #lines: LogLine[] = [];
  #timer: Timer | undefined;
  #sending: Promise<void> = Promise.resolve();

  constructor(clock: Clock, send: (lines: readonly LogLine[]) => Promise<void>) {
    this.#clock = clock;
    this.#send = send;
  }

  /** Without a checkpoint, for all that have no level of their own. */
  level(checkpoint: string | undefined, level: Level): void {
    this.#levels.set(checkpoint, level);
  }

  /** Returns the lines that are kept. */
  add(lines: readonly LogLine[]): readonly LogLine[] {
    const kept = lines.filter(({ level, checkpoint }) =>
      isAtLeast(level, this.#levels.get(checkpoint) ?? this.#levels.get(undefined) ?? 'info'),
    );
    for (const line of kept) this.#lines.push(line);
    this.#scheduleFlush();
    return kept;
  }

  /**
   * Takes all lines that were not sent, for a message that has them anyway. Those under way arrive first, and so do those that it cannot
   * carry. @throws whatever sending has thrown
   */
  async drain(): Promise<readonly LogLine[]> {
    await this.#sending.catch(() => undefined);
    if (areLight(this.#lines)) return this.#lines.splice(0);
    await this.flush();
    return [];
  }

  /** Takes back lines whose message has failed, to send them again. */
  giveBack(lines: readonly LogLine[]): void {
    this.#lines = [...lines, ...this.#lines];
    this.#scheduleFlush();
  }

  /** Resolves when the owner has all lines. @throws whatever sending has thrown; then the lines wait for the next time */
  flush(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = undefined;
    return (this.#sending = this.#sending.catch(() => undefined).then(() => this.#flush()));
  }

  async #flush(): Promise<void> {
    // Lines that come meanwhile wait for the next time: a checkpoint that never stops writing must not hold up another one.
    for (let left = this.#lines.length; left > 0 && this.#lines.length > 0;) {
      const lines = this.#lines.splice(0, linesAtOnce(this.#lines));
      left -= lines.length;
      try {
        await this.#send(lines);
      } catch (error) {
        this.giveBack(lines);
        throw error;
      }
    }
  }

  #scheduleFlush(): void {
    if (this.#lines.length > 0)
      this.#timer ??= this.#clock.after(flushMs, () => void this.flush().catch(() => undefined));
  }
}
