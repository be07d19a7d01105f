// Turns the errors of a `muster-differ` program into text for the comparison, and detects that a program is stuck.
import { ScatterError } from '@muster/coordinator';
import { JobError } from '@muster/rexi';
import { textOf } from './text-of.ts';

/** Describes an error as callers see it: its code, the error that a job has thrown, or the errors of all parts. */
export function textOfError(error: unknown): string {
  if (error instanceof ScatterError) {
    const parts = error.parts.map(({ shard, error: why }) => `part ${shard}: ${textOfError(why)}`);
    return `incomplete (${parts.toSorted().join('; ')})`;
  }
  if (error instanceof JobError) return `job_failed (${textOf(error.cause)})`;
  const code = error instanceof Error && 'code' in error ? error.code : undefined;
  return typeof code === 'string' ? code : textOf(error);
}

/** A program got no result for too long. */
class StuckError extends Error {
  override readonly name = 'StuckError';
  readonly code = 'STUCK: no more results';
}

/** How often a busy machine gets more time. */
const maxChecks = 6;

/** Detects that a test program is stuck. */
export class StuckDetector {
  /** The messages of all errors. They are not compared, but help to understand a difference. */
  readonly said: Set<string> = new Set();
  readonly #ms: number;
  readonly #control: () => Promise<unknown>;

  /** `control`: work that usually ends quickly. If it takes long, the machine is busy, and the program is not stuck. */
  constructor(ms: number, control: () => Promise<unknown> = async () => undefined) {
    this.#ms = ms;
    this.#control = control;
  }

  /** Returns the result of a promise. @throws StuckError if there is none in time although the machine is not busy */
  async inTime<T>(coming: Promise<T>): Promise<T> {
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<never>((_, reject) => {
      const look = async (times: number): Promise<void> => {
        const began = performance.now();
        await this.#control().catch(() => undefined);
        if (times === maxChecks || performance.now() - began < this.#ms / 20) reject(new StuckError());
        else timer = setTimeout(() => void look(times + 1), this.#ms);
      };
      timer = setTimeout(() => void look(1), this.#ms);
    });
    return Promise.race([coming, late]).finally(() => clearTimeout(timer));
  }

  /** Describes an error for the comparison. */
  failed(error: unknown): string {
    if (error instanceof Error) this.said.add(error.message);
    return `threw ${textOfError(error)}`;
  }

  /** Returns the result of the work as text, or its error. */
  async settle(work: () => Promise<string>): Promise<string> {
    try {
      return await this.inTime(work());
    } catch (error) {
      return this.failed(error);
    }
  }
}
