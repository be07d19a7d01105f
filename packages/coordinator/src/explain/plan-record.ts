// Records the attempts of a request and their times, and builds the `RequestPlan` that `explain` returns.
import type { ErrorCode, Trace } from '@muster/base';
import type { CopyPlan, CopyReason, PartPlan, RequestPlan } from './request-plan.ts';
import { printable } from './request-plan.ts';

type Writable<T> = { -readonly [Key in keyof T]: T[Key] };

export interface PlanRecordOptions {
  readonly id: string;
  readonly job: string;
  readonly trace: Trace | undefined;
  /** The shard of each part. */
  readonly shards: readonly (number | string | undefined)[];
  readonly now: () => number;
}

/** One attempt, and why it was made. */
export interface AskedAttempt {
  readonly part: number;
  readonly node: string;
  readonly ref: string | undefined;
  readonly race: boolean;
  /** Another attempt of the part is running. */
  readonly beside: boolean;
}

/** Records what happens to a request. It exists only for requests with `explain`. */
export class PlanRecord<Copy extends { readonly release?: string | undefined }> {
  readonly #options: PlanRecordOptions;
  readonly #began: number;
  readonly #attempts: Map<Copy, Writable<CopyPlan>> = new Map();
  readonly #parts: readonly { readonly shard: number | string | undefined; readonly attempts: CopyPlan[] }[];
  /** Since when each stream has had no row to read. */
  readonly #drySince: Map<Copy, number> = new Map();
  #waited: number | undefined;
  #over: { readonly outcome: 'done' | ErrorCode; readonly took: number } | undefined;
  #rows = 0;

  constructor(options: PlanRecordOptions) {
    this.#options = options;
    this.#began = options.now();
    this.#parts = options.shards.map((shard) => ({ shard, attempts: [] }));
  }

  /** The request was admitted and can reach its nodes. */
  started(): void {
    this.#waited = this.#time();
  }

  asked(attempt: Copy, asked: AskedAttempt): void {
    this.#attempts.set(attempt, this.#add(asked));
  }

  notAsked(asked: AskedAttempt, code: ErrorCode): void {
    const plan = this.#add(asked);
    plan.ended = plan.cast;
    plan.outcome = code;
  }

  ready(attempt: Copy): void {
    const plan = this.#attempts.get(attempt);
    if (plan !== undefined) plan.ready ??= this.#time();
  }

  /** A stream has started, or its last rows were read. */
  ranDry(attempt: Copy): void {
    this.#drySince.set(attempt, this.#time());
  }

  /** Rows of a stream have arrived, or its end. */
  arrived(attempt: Copy, hasRows: boolean): void {
    const [plan, since] = [this.#attempts.get(attempt), this.#drySince.get(attempt)];
    if (plan === undefined || since === undefined) return;
    this.#drySince.delete(attempt);
    plan.awaited = (plan.awaited ?? 0) + this.#time() - since;
    if (hasRows) plan.firstRow ??= this.#time();
  }

  /** Only the first end of an attempt counts. */
  ended(attempt: Copy, outcome: CopyPlan['outcome']): void {
    const plan = this.#attempts.get(attempt);
    if (plan === undefined || plan.outcome !== undefined) return;
    this.arrived(attempt, false);
    plan.ended = this.#time();
    plan.outcome = outcome;
  }

  over(outcome: 'done' | ErrorCode): void {
    this.#over ??= { outcome, took: this.#time() };
  }

  delivered(rows: number): void {
    this.#rows += rows;
  }

  /** The plan at this moment. */
  get plan(): RequestPlan {
    const { id, job, trace } = this.#options;
    for (const [{ release }, plan] of this.#attempts) if (release !== undefined) plan.release = release;
    const took = this.#over?.took ?? this.#time();
    return printable({
      id,
      job,
      trace,
      outcome: this.#over?.outcome,
      waited: this.#waited ?? took,
      took,
      rows: this.#rows,
      parts: this.#parts.map(({ shard, attempts }) => partOf(shard, attempts)),
    });
  }

  #add({ part, node, ref, race, beside }: AskedAttempt): Writable<CopyPlan> {
    const attempts = this.#parts[part]?.attempts ?? [];
    const again: CopyReason = beside ? 'hedge' : 'replacement';
    const plan: Writable<CopyPlan> = {
      node,
      ref,
      why: race ? 'race' : attempts.length === 0 ? 'first' : again,
      cast: this.#time(),
      ready: undefined,
      ended: undefined,
      outcome: undefined,
    };
    attempts.push(plan);
    return plan;
  }

  #time(): number {
    return this.#options.now() - this.#began;
  }
}

function partOf(shard: number | string | undefined, attempts: readonly CopyPlan[]): PartPlan {
  const answered = attempts.find(({ outcome }) => outcome === 'answered');
  return { shard, answeredBy: answered?.node, copies: attempts.map((attempt) => ({ ...attempt })) };
}

/** An attempt that has not failed, as its request knows it. */
interface KnownAttempt {
  readonly ordinal: number;
  readonly castAt: number;
  readonly heard: number;
  readonly origin: { readonly ref: string; readonly node: string };
}

/** A part of a running request. */
interface KnownPart {
  readonly spec: { readonly shard: number | string | undefined };
  readonly attempts: readonly KnownAttempt[];
  readonly over: boolean;
}

/** The state of a part that was not recorded: its attempts, except for those that have failed. `began`: when the request was made. */
export function runningPart({ spec: { shard }, attempts, over }: KnownPart, began: number, race: boolean): PartPlan {
  const copies = attempts.map(({ ordinal, castAt, heard, origin: { ref, node } }, at): CopyPlan => {
    const again: CopyReason = at > 0 ? 'hedge' : 'replacement';
    const why = race ? 'race' : ordinal === 0 ? 'first' : again;
    const end = over
      ? ({ ended: heard - began, outcome: 'answered' } as const)
      : { ended: undefined, outcome: undefined };
    return { node, ref, why, cast: castAt - began, ready: undefined, ...end };
  });
  return { shard, answeredBy: over ? copies[0]?.node : undefined, copies };
}
