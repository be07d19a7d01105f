import { createHash } from 'node:crypto';

/** A job is refused once this many executors have died within `withinMs` while running it with the same arguments. */
const maxDeaths = 3;
const withinMs = 60_000;

/** How long the job is then refused with these arguments, in ms. */
const refusalMs = 60_000;

/** Maximum number of remembered jobs. Beyond that, the oldest ones are forgotten. */
const maxRemembered = 1_024;

interface Deaths {
  /** When the executors died, latest last. */
  readonly at: readonly number[];
  /** The cause of the last death. */
  readonly cause: string;
  readonly until: number;
}

/** Why a job is refused. */
export interface Refusal {
  /** The remaining time in ms. */
  readonly left: number;
  readonly cause: string;
}

/** A job with its arguments. */
export interface JobCall {
  readonly job: string;
  readonly args: Uint8Array;
  /** Packed. Empty: none. A problem with one shard does not affect the others. */
  readonly shard: Uint8Array;
}

/**
 * Detects jobs that kill their executors, because each death also costs neighbours their executor and the node a new
 * start. Arguments are only hashed if there is something to compare them with.
 */
export class Poison {
  readonly #deaths: Map<string, Deaths> = new Map();
  /** Number of remembered deaths per job, to skip the hash for all other jobs. */
  readonly #suspects: Map<string, number> = new Map();

  /** Whether no death is remembered. */
  get isEmpty(): boolean {
    return this.#deaths.size === 0;
  }

  /** An executor died while running the job. Returns whether the job is refused from now on. */
  died(call: JobCall, cause: string, now: number): boolean {
    const key = keyOf(call);
    const known = this.#deaths.get(key);
    const at = [...(known?.at ?? []).filter((then) => then > now - withinMs), now].slice(-maxDeaths);
    const poisoned = at.length === maxDeaths;
    this.#forget(key, call.job);
    this.#remember(key, call.job, { at, cause, until: poisoned ? now + refusalMs : 0 });
    return poisoned;
  }

  /** Why the job is refused with these arguments now. Undefined: it may run. */
  refuses(call: JobCall, now: number): Refusal | undefined {
    if (!this.#suspects.has(call.job)) return undefined;
    const key = keyOf(call);
    const deaths = this.#deaths.get(key);
    if (deaths === undefined) return undefined;
    if (deaths.until > now) return { left: deaths.until - now, cause: deaths.cause };
    if (Math.max(...deaths.at) <= now - withinMs) this.#forget(key, call.job);
    return undefined;
  }

  #remember(key: string, job: string, deaths: Deaths): void {
    this.#deaths.set(key, deaths);
    this.#suspects.set(job, (this.#suspects.get(job) ?? 0) + 1);
    if (this.#deaths.size <= maxRemembered) return;
    const [oldest = ''] = this.#deaths.keys();
    this.#forget(oldest, oldest.slice(oldest.indexOf(' ') + 1));
  }

  #forget(key: string, job: string): void {
    if (!this.#deaths.delete(key)) return;
    const left = (this.#suspects.get(job) ?? 0) - 1;
    if (left > 0) this.#suspects.set(job, left);
    else this.#suspects.delete(job);
  }
}

function keyOf({ job, args, shard }: JobCall): string {
  const digest = createHash('sha256').update(`${args.length} `).update(args).update(shard);
  return `${digest.digest('base64')} ${job}`;
}
