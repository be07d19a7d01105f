// A pure state machine that picks shards so that each hash is answered exactly once, although shards overlap. An asked
// range is a range that one shard was asked for; it is `asked`, then `ready`, then `started`. A gap is a range whose
// answering shards are not chosen yet. `#fill` picks shards for a gap, and `#decide` starts the ready ones that cover
// it exactly. request/covering.ts performs the effects.
import { ClusterError } from '@muster/base';
import type { Range } from './filling.ts';
import { contains, cut, fill, overlap, sizeOf, without } from './filling.ts';

/** The actions that `Cover` asks for. `askedRange` numbers the asked ranges from 0. */
export type CoverEffect =
  /** Ask the shard's replicas for a range. `behind`: the failed range after whose rows it resumes. */
  | {
      readonly do: 'ask';
      readonly askedRange: number;
      readonly shard: number;
      readonly range: Range;
      readonly behind: number | undefined;
    }
  /** The rows of the asked range count. */
  | { readonly do: 'start'; readonly askedRange: number }
  /** Other shards answer for the hashes of the asked range. */
  | { readonly do: 'drop'; readonly askedRange: number }
  /**
   * No shard is left for the range, or to resume after the asked range `behind`. `error`: the error of a shard that held it.
   */
  | {
      readonly do: 'miss';
      readonly range: Range;
      readonly behind: number | undefined;
      readonly error: ClusterError;
    };

export interface CoverOptions {
  /** The range to cover. */
  readonly whole: Range;
  /** The ranges of all shards. They may overlap. */
  readonly shards: readonly Range[];
  /** Ask all shards at once and use those that are ready first. Otherwise ask as few as possible. */
  readonly race: boolean;
  /** A shard can answer for a piece of its range. */
  readonly ranged: boolean;
  /** Never ask two shards for the same hash at the same time. */
  readonly exclusive: boolean;
  /** Continue without missing ranges. */
  readonly partial: boolean;
}

export interface AskedRangeEnd {
  readonly error: ClusterError;
  /** Every other replica would fail the same way. */
  readonly isFinal: boolean;
  /** Asked ranges with delivered rows, including this one. No other shard can answer for their ranges from the start. */
  readonly begun: Begun;
}

type Begun = Pick<ReadonlySet<number>, 'has'>;

/** A range that a shard was asked for. `shard` is undefined for a range that is missing. */
interface AskedRange {
  readonly id: number;
  readonly shard: number | undefined;
  readonly range: Range;
  state: 'asked' | 'ready' | 'started';
  gap: Gap;
}

/** A range for which the answering shards are not chosen yet. */
interface Gap {
  readonly range: Range;
  readonly behind: number | undefined;
  /** Total size of the asked ranges that are ready. They can only cover the gap if they are at least as large. */
  ready: number;
}

/** A way to cover a piece of a gap: a range that was asked for, or a shard that can be asked. */
interface Candidate {
  readonly range: Range;
  readonly cost: number;
  readonly askedRange?: AskedRange;
  readonly shard?: number;
}

/**
 * Chooses which shards answer for which hashes if shards overlap. As soon as the asked ranges that are ready cover a gap
 * exactly, they start and the others are dropped. A range that fails becomes a gap again.
 */
export class Cover {
  readonly #options: CoverOptions;
  readonly #askedRanges: Map<number, AskedRange> = new Map();
  /** Shards without a working replica. */
  readonly #lost: Set<number> = new Set();
  readonly #errors: { readonly range: Range; readonly error: ClusterError }[] = [];
  #next = 0;

  constructor(options: CoverOptions) {
    this.#options = options;
  }

  /** The shard cannot be asked. Call this before `begin`. */
  exclude(shard: number, error: ClusterError): void {
    this.#lost.add(shard);
    this.#errors.push({ range: this.#options.shards[shard] ?? this.#options.whole, error });
  }

  begin(): CoverEffect[] {
    return this.#fill(this.#options.whole, { behind: undefined, begun: new Set() });
  }

  /** An attempt of the asked range is ready to start or has its value. */
  ready(id: number): CoverEffect[] {
    const askedRange = this.#askedRanges.get(id);
    if (askedRange === undefined) return [];
    if (askedRange.state === 'started') return [{ do: 'start', askedRange: id }];
    if (askedRange.state === 'ready') return [];
    askedRange.state = 'ready';
    askedRange.gap.ready += sizeOf(askedRange.range);
    return this.#decide(askedRange.gap);
  }

  /** The ready attempt has failed. The next replica of the shard is asked. */
  unready(id: number): void {
    const askedRange = this.#askedRanges.get(id);
    if (askedRange?.state !== 'ready') return;
    askedRange.state = 'asked';
    askedRange.gap.ready -= sizeOf(askedRange.range);
  }

  /** No replica of the asked range is left. */
  failed(id: number, { error, isFinal, begun }: AskedRangeEnd): CoverEffect[] {
    const askedRange = this.#askedRanges.get(id);
    if (askedRange === undefined) return [];
    this.#askedRanges.delete(id);
    this.#errors.push({ range: askedRange.range, error });
    this.#options.shards.forEach((range, shard) => {
      if (shard === askedRange.shard || (isFinal && overlap(range, askedRange.range))) this.#lost.add(shard);
    });
    if (askedRange.state === 'started') {
      const behind = begun.has(id) ? id : undefined;
      // After the timeout, no other shard is asked. Searching for one would take seconds with a thousand shards.
      if (error.code === 'deadline') {
        if (this.#options.partial) this.#missingRange(askedRange.range);
        return [this.#miss(askedRange.range, behind)];
      }
      return this.#fill(askedRange.range, { behind, begun });
    }
    const { range, behind } = askedRange.gap;
    // After the timeout, other shards would not help, but asked ranges that have answered still count.
    const dropped = error.code === 'deadline' ? [] : this.#dropLost(range);
    if (dropped.length === 0 && this.#isAlone(askedRange)) return this.#leaveOut(askedRange);
    return [...dropped, ...this.#fill(range, { behind, begun })];
  }

  /** Whether no other shard has any hash of this range's shard. */
  #isAlone({ shard: own = 0, range }: AskedRange): boolean {
    const { shards } = this.#options;
    return shards.every((other, shard) => shard === own || !overlap(other, shards[own] ?? range));
  }

  /** Reports a range that no other shard can answer for. A search for each of a thousand such ranges would take seconds. */
  #leaveOut({ range, gap }: AskedRange): CoverEffect[] {
    const missed = this.#miss(range, gap.behind);
    if (!this.#options.partial) return [missed];
    const gaps = without(gap.range, [this.#missingRange(range)]).map((rest) => gapAt(rest, gap.behind));
    for (const askedRange of this.#askedRanges.values())
      if (askedRange.gap === gap)
        this.#move(askedRange, gaps.find((rest) => contains(rest.range, askedRange.range)) ?? gap);
    return [missed, ...gaps.flatMap((rest) => this.#decide(rest))];
  }

  /** Drops other asked ranges of shards without a working replica. */
  #dropLost(range: Range): CoverEffect[] {
    // The shards that replace them would run at the same time.
    if (this.#options.exclusive) return [];
    const isLost = ({ shard, state }: AskedRange): boolean =>
      shard !== undefined && this.#lost.has(shard) && state !== 'started';
    const lost = [...this.#askedRanges.values()].filter(
      (askedRange) => isLost(askedRange) && contains(range, askedRange.range),
    );
    return lost.flatMap((askedRange) => this.#drop(askedRange));
  }

  /** Asks the shards that are needed to cover the range, or reports what is missing. */
  #fill(range: Range, { behind, begun }: { behind: number | undefined; begun: Begun }): CoverEffect[] {
    const candidates = this.#candidates(range);
    let { chosen, left } = fill(range, candidates);
    if (left.length > 0 && this.#options.ranged) {
      candidates.push(...left.flatMap((gap) => this.#pieces(gap)));
      ({ chosen, left } = fill(range, candidates));
    }
    if (left.length === 0) return this.#choose(gapAt(range, behind), candidates, chosen);
    const wide = behind === undefined ? this.#widen(range, begun) : range;
    const wider = this.#candidates(wide);
    const all = fill(wide, wider);
    if (all.left.length === 0) return this.#choose(gapAt(wide, behind), wider, all.chosen);
    const missed = left.map((gap) => this.#miss(gap, behind));
    if (!this.#options.partial) return missed;
    const missingRange = left.map((gap): Candidate => ({ range: gap, cost: 0, askedRange: this.#missingRange(gap) }));
    return [
      ...missed,
      ...this.#choose(gapAt(range, behind), [...candidates, ...missingRange], [...chosen, ...missingRange]),
    ];
  }

  /** Existing asked ranges and shards within the range. A shard costs more if it makes existing asked ranges useless. */
  #candidates(range: Range): Candidate[] {
    const live = [...this.#askedRanges.values()].filter((askedRange) => contains(range, askedRange.range));
    const asked = new Set(live.map(({ shard }) => shard));
    const shards = this.#options.shards.flatMap((own, shard): Candidate[] => {
      if (asked.has(shard) || this.#lost.has(shard) || !contains(range, own)) return [];
      const inVain = live.filter((askedRange) => overlap(askedRange.range, own)).length;
      return inVain > 0 && this.#options.exclusive ? [] : [{ range: own, cost: 1 + inVain, shard }];
    });
    return [...live.map((askedRange) => ({ range: askedRange.range, cost: 0, askedRange })), ...shards];
  }

  #pieces(gap: Range): Candidate[] {
    const shards = this.#options.shards.flatMap((range, shard) =>
      this.#lost.has(shard) ? [] : [{ range, cost: 0, shard }],
    );
    return cut(gap, shards).map(({ piece: { shard }, range }) => ({ range, cost: 1, shard }));
  }

  /** Extends the range by its neighbours without delivered rows, because they can still be replaced. */
  #widen([first, last]: Range, begun: Begun): Range {
    const fixed = [...this.#askedRanges.values()].filter(
      ({ id, shard, state, gap }) =>
        shard === undefined || (state === 'started' ? begun.has(id) : gap.behind !== undefined),
    );
    const [from, to] = this.#options.whole;
    const before = fixed.map(({ range }) => range[1] + 1).filter((place) => place <= first);
    const behind = fixed.map(({ range }) => range[0] - 1).filter((place) => place >= last);
    return [Math.max(from, ...before), Math.min(to, ...behind)];
  }

  /** Keeps, asks and drops asked ranges so that the chosen ones can cover the range. */
  #choose({ range, behind }: Gap, candidates: readonly Candidate[], chosen: readonly Candidate[]): CoverEffect[] {
    const isChosen = new Set(chosen);
    const kept = chosen.flatMap(({ askedRange }) => (askedRange?.state === 'started' ? [askedRange] : []));
    const gaps = without(range, kept).map((gap) => gapAt(gap, behind));
    const effects: CoverEffect[] = [];
    for (const candidate of candidates) {
      const { askedRange } = candidate;
      const isStarted = askedRange?.state === 'started';
      if (isStarted && isChosen.has(candidate)) continue;
      const gap = gaps.find((one) => contains(one.range, candidate.range));
      const isWanted = isChosen.has(candidate) || (this.#options.race && !isStarted);
      if (gap === undefined || !isWanted) effects.push(...this.#drop(askedRange));
      else if (askedRange === undefined) effects.push(this.#askShard(candidate, gap));
      else this.#move(askedRange, gap);
    }
    return [...effects, ...gaps.flatMap((gap) => this.#decide(gap))];
  }

  #askShard({ shard = 0, range }: Candidate, gap: Gap): CoverEffect {
    const { id } = this.#newAskedRange({ shard, range, state: 'asked', gap });
    return { do: 'ask', askedRange: id, shard, range, behind: gap.behind };
  }

  #miss(range: Range, behind: number | undefined): CoverEffect {
    return { do: 'miss', range, behind, error: this.#errorOf(range) };
  }

  /** Stands for a range that is missing. */
  #missingRange(range: Range): AskedRange {
    return this.#newAskedRange({ shard: undefined, range, state: 'started', gap: gapAt(range, undefined) });
  }

  #newAskedRange(what: Omit<AskedRange, 'id'>): AskedRange {
    const askedRange = { id: this.#next, ...what };
    this.#next += 1;
    this.#askedRanges.set(askedRange.id, askedRange);
    return askedRange;
  }

  #move(askedRange: AskedRange, gap: Gap): void {
    askedRange.gap = gap;
    if (askedRange.state === 'ready') gap.ready += sizeOf(askedRange.range);
  }

  #drop(askedRange: AskedRange | undefined): CoverEffect[] {
    return askedRange !== undefined && this.#askedRanges.delete(askedRange.id)
      ? [{ do: 'drop', askedRange: askedRange.id }]
      : [];
  }

  /** Starts the ready asked ranges and drops the others if they cover the gap exactly. */
  #decide(gap: Gap): CoverEffect[] {
    if (gap.ready < sizeOf(gap.range)) return [];
    const all = [...this.#askedRanges.values()].filter((askedRange) => askedRange.gap === gap);
    const ready = all
      .filter(({ state }) => state === 'ready')
      .map((askedRange) => ({ range: askedRange.range, cost: 1, askedRange }));
    const { chosen, left } = fill(gap.range, ready);
    if (left.length > 0) return [];
    const started = new Set(chosen.map(({ askedRange }) => askedRange));
    const dropped = all
      .filter((askedRange) => !started.has(askedRange))
      .flatMap((askedRange) => this.#drop(askedRange));
    return [...dropped, ...[...started].map((askedRange) => start(askedRange))];
  }

  #errorOf(gap: Range): ClusterError {
    const nearest = this.#errors.find(({ range }) => overlap(range, gap)) ?? this.#errors.at(-1);
    return nearest?.error ?? new ClusterError('bad_options', 'No set of shards covers these hashes exactly once.');
  }
}

function gapAt(range: Range, behind: number | undefined): Gap {
  return { range, behind, ready: 0 };
}

function start(askedRange: AskedRange): CoverEffect {
  askedRange.state = 'started';
  return { do: 'start', askedRange: askedRange.id };
}
