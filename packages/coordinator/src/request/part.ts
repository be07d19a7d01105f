// The state of one part of a running request: its attempts, its buffered rows, and the row after which it would resume.
import type { ClusterError, Timer } from '@muster/base';
import type { TransferPin } from '@muster/store';
import { pinOf } from '@muster/store';
import type { Reservation } from '../limits/reservation.ts';
import type { PartSpec } from '../placement/placement.ts';
import { AttemptPlan } from './attempt-plan.ts';
import type { Attempt } from './attempt.ts';
import { listOf } from './attempt.ts';
import type { RequestSpec } from './request-spec.ts';

/** How the attempts of a part may run. */
type AttemptRules = Pick<RequestSpec<never>, 'race' | 'hedge' | 'exclusive' | 'retry' | 'escorts'> & {
  readonly args?: Uint8Array;
};

/** The part's asked range in a cover, and the row of another part after which it resumes. */
interface AskedRange {
  readonly askedRange: number;
  readonly before: Mark | undefined;
}

/** A batch of rows as it arrived. */
export interface PackedRows {
  readonly bytes: Uint8Array;
  readonly count: number;
}

/** One row of a batch. */
export interface Mark extends PackedRows {
  readonly at: number;
}

const none: readonly never[] = [];
/** Never changed, and never given away. */
const noRows: unknown[] = [];

export type PartAttempt = Attempt<Part>;

/** One part of a running request: its attempts, and decoded rows that the caller does not have yet. */
export class Part {
  readonly spec: PartSpec;
  /** Its position among the parts. */
  readonly rank: number;
  readonly plan: AttemptPlan;
  readonly askedRange: number;
  /** The pins of the owned and borrowed objects that its job gets. */
  readonly escorts: readonly TransferPin[];
  /** Whether its rows count. They do not while an overlapping part may answer instead. */
  counts: boolean;
  /** Attempts that have not failed: usually one. */
  attempts: readonly PartAttempt[] = none;
  /** The attempt whose rows are read. */
  attempt: PartAttempt | undefined;
  /** The shard map whose replicas it has asked. */
  map: PartSpec['map'];
  /** The id of the span below which its jobs run, if a tracer has made one. */
  span: string | undefined;
  /** The part is over. */
  over = false;
  /** Starts the next attempt when it is due. */
  hedge: Timer | undefined;
  /** Until when it waits for a replica whose node is away. */
  waitsUntil = 0;
  /** Its share of the window budget. */
  reservation: Reservation | undefined;
  /** The attempt that failed last. */
  failed: PartAttempt | undefined;
  /** How many attempts have failed by the rule of `verdictOf`, and the counter of the first. */
  failures: { readonly count: number; readonly first: number } | undefined;
  /** Whether another replica can resume after any row. Then the position of each row is kept. */
  resumable = false;
  /** The sort key of the last delivered row, to check the next one against. */
  last: unknown;
  /** Why the first waiting row may not be delivered. */
  breach: ClusterError | undefined;
  /** The next part in its `ReadyParts`. */
  behind: Part | undefined;
  /** The sort keys of the rows that it holds, if they are merged. */
  keys: readonly unknown[] = none;
  /** Whether each of these keys is known to follow the one before it. */
  isSorted = false;
  #rows: unknown[] = noRows;
  #at = 0;
  /** Rows before this index were delivered before the last step. */
  #from = 0;
  /** The packed batch of the waiting rows, if the part is resumable. */
  #packed: PackedRows | undefined;
  /** The last row that was delivered before the last step. */
  #before: Mark | undefined;
  /** The row of `skipTo`, until the part delivers one. */
  #skipped: Mark | undefined;

  constructor(part: PartSpec, rank: number, spec: AttemptRules, cover?: AskedRange) {
    this.spec = part;
    this.map = part.map;
    this.rank = rank;
    this.askedRange = cover?.askedRange ?? rank;
    this.counts = cover === undefined;
    this.#before = cover?.before;
    const { nodes, shard, anywhere = false, follow } = part;
    const { race, hedge, exclusive = false, retry } = spec;
    const sharded = shard !== undefined && !anywhere;
    const moves = follow !== undefined;
    this.escorts =
      spec.escorts === undefined ? none : [spec.args ?? none, part.value].flatMap((one) => pinOf(one) ?? []);
    const isHeld = this.escorts.length > 0;
    this.plan = new AttemptPlan({
      nodes,
      race: race && !isHeld,
      sharded,
      patient: anywhere,
      hedged: hedge !== undefined,
      exclusive: exclusive || isHeld,
      escorts: this.escorts,
      retry,
      moves,
      maps: part.maps,
      // Overlapping parts continue for each other instead.
      waits: cover === undefined,
    });
  }

  attemptOf(ordinal: number | undefined): PartAttempt | undefined {
    for (const attempt of this.attempts) if (attempt.ordinal === ordinal) return attempt;
    return undefined;
  }

  add(attempt: PartAttempt): void {
    this.attempts = this.attempts.length === 0 ? listOf(attempt) : [...this.attempts, attempt];
  }

  remove(attempt: PartAttempt): void {
    this.attempts = this.attempts.length === 1 ? none : this.attempts.filter((other) => other !== attempt);
  }

  /** Whether decoded rows wait for the caller. */
  get hasRows(): boolean {
    return this.#at < this.#rows.length;
  }

  /** Decoded rows that wait. */
  get unread(): readonly unknown[] {
    return this.#rows.slice(this.#at);
  }

  /** The first row that waits. */
  get head(): unknown {
    return this.#rows[this.#at];
  }

  /** The sort key of that row. */
  get key(): unknown {
    return this.keys[this.#at];
  }

  hold(rows: unknown[], packed?: PackedRows): void {
    this.#before = this.markAfter(this.#at - this.#from);
    this.#rows = rows;
    this.#at = this.#from = 0;
    this.#packed = packed;
  }

  /** Begins a step. In a resumable part, a step takes rows of one batch only. */
  settle(): void {
    this.#before = this.markAfter(this.#at - this.#from);
    this.#from = this.#at;
  }

  /** The last delivered row if `taken` rows of the last step were delivered: another replica resumes after it. Undefined: none was. */
  markAfter(taken: number): Mark | undefined {
    if (taken === 0 || this.#packed === undefined) return this.#before;
    return { ...this.#packed, at: this.#from + taken - 1 };
  }

  /** The last delivered row. */
  get mark(): Mark | undefined {
    return this.#skipped ?? this.markAfter(this.#at - this.#from);
  }

  /** The next attempt continues after this row, which may be of another part. Only while no rows wait. */
  skipTo(mark: Mark): void {
    this.#skipped = mark;
  }

  /** Delivers the first waiting row. */
  advance(): void {
    this.#at += 1;
    this.#skipped = undefined;
    this.plan.handedOn();
  }

  /** The attempt has failed: drops the rows that wait. */
  drop(): void {
    this.#rows = this.#rows.slice(0, this.#at);
    this.breach = undefined;
  }

  /** Takes all waiting rows without delivering them. The caller drops them if the attempt fails, and owns the list. */
  holdBack(): unknown[] {
    const rows = this.resumable || this.#at > 0 || !this.hasRows ? this.#rows.slice(this.#at) : this.#rows;
    if (this.resumable) this.#at = this.#rows.length;
    else this.hold(noRows);
    return rows;
  }

  /** Delivers all waiting rows. */
  takeAll(): unknown[] {
    const rows = this.holdBack();
    if (rows.length > 0) this.plan.handedOn();
    return rows;
  }
}
