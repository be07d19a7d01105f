import { ClusterError } from '@muster/base';
import type { Range } from './filling.ts';
import { contains, cut, fill, overlap, sizeOf, without } from './filling.ts';

/** What to do so that each hash is answered for exactly once. `strand` numbers the asked ranges from 0. */
export type CoverEffect =
  /** Ask the shard's replicas for a range. `behind`: the failed strand after whose rows it resumes. */
  | {
      readonly do: 'ask';
      readonly strand: number;
      readonly shard: number;
      readonly range: Range;
      readonly behind: number | undefined;
    }
  /** The strand's rows count. */
  | { readonly do: 'start'; readonly strand: number }
  /** Others answer for the strand's hashes. */
  | { readonly do: 'drop'; readonly strand: number }
  /**
   * No shard is left for the range, or to resume after the strand `behind`. `error`: the error of a shard that held it.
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

export interface StrandEnd {
  readonly error: ClusterError;
  /** Every other replica would fail the same way. */
  readonly isFinal: boolean;
  /** Strands with delivered rows, including this one. No other shard can answer for their ranges from the start. */
  readonly begun: Begun;
}

type Begun = Pick<ReadonlySet<number>, 'has'>;

/** A range that a shard was asked for. `shard` is undefined for a range that is missing. */
interface Strand {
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
  /** Total size of the ready strands. They can only cover the gap if they are at least as large. */
  ready: number;
}

/** A way to cover a piece of a gap: an existing strand, or a shard that can be asked. */
interface Candidate {
  readonly range: Range;
  readonly cost: number;
  readonly strand?: Strand;
  readonly shard?: number;
}

/**
 * Chooses which shards answer for which hashes if shards overlap. As soon as the ready strands cover a gap exactly,
 * they start and the others are dropped. The range of a failed strand becomes a gap again.
 */
export class Cover {
  readonly #options: CoverOptions;
  readonly #strands: Map<number, Strand> = new Map();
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

  /** An attempt of the strand is ready to start or has its value. */
  ready(id: number): CoverEffect[] {
    const strand = this.#strands.get(id);
    if (strand === undefined) return [];
    if (strand.state === 'started') return [{ do: 'start', strand: id }];
    if (strand.state === 'ready') return [];
    strand.state = 'ready';
    strand.gap.ready += sizeOf(strand.range);
    return this.#decide(strand.gap);
  }

  /** The ready attempt has failed. The next replica of the shard is asked. */
  unready(id: number): void {
    const strand = this.#strands.get(id);
    if (strand?.state !== 'ready') return;
    strand.state = 'asked';
    strand.gap.ready -= sizeOf(strand.range);
  }

  /** No replica of the strand is left. */
  failed(id: number, { error, isFinal, begun }: StrandEnd): CoverEffect[] {
    const strand = this.#strands.get(id);
    if (strand === undefined) return [];
    this.#strands.delete(id);
    this.#errors.push({ range: strand.range, error });
    this.#options.shards.forEach((range, shard) => {
      if (shard === strand.shard || (isFinal && overlap(range, strand.range))) this.#lost.add(shard);
    });
    if (strand.state === 'started') {
      const behind = begun.has(id) ? id : undefined;
      // After the timeout, no other shard is asked. Searching for one would take seconds with a thousand shards.
      if (error.code === 'deadline') {
        if (this.#options.partial) this.#missingStrand(strand.range);
        return [this.#miss(strand.range, behind)];
      }
      return this.#fill(strand.range, { behind, begun });
    }
    const { range, behind } = strand.gap;
    // After the timeout, other shards would not help, but strands that have answered still count.
    const dropped = error.code === 'deadline' ? [] : this.#dropLost(range);
    if (dropped.length === 0 && this.#isAlone(strand)) return this.#leaveOut(strand);
    return [...dropped, ...this.#fill(range, { behind, begun })];
  }

  /** Whether no other shard has any hash of the strand's shard. */
  #isAlone({ shard: own = 0, range }: Strand): boolean {
    const { shards } = this.#options;
    return shards.every((other, shard) => shard === own || !overlap(other, shards[own] ?? range));
  }

  /** Reports a range that no other shard can answer for. A search for each of a thousand such ranges would take seconds. */
  #leaveOut({ range, gap }: Strand): CoverEffect[] {
    const missed = this.#miss(range, gap.behind);
    if (!this.#options.partial) return [missed];
    const gaps = without(gap.range, [this.#missingStrand(range)]).map((rest) => gapAt(rest, gap.behind));
    for (const strand of this.#strands.values())
      if (strand.gap === gap) this.#move(strand, gaps.find((rest) => contains(rest.range, strand.range)) ?? gap);
    return [missed, ...gaps.flatMap((rest) => this.#decide(rest))];
  }

  /** Drops other strands of shards without a working replica. */
  #dropLost(range: Range): CoverEffect[] {
    // The shards that replace them would run at the same time.
    if (this.#options.exclusive) return [];
    const isLost = ({ shard, state }: Strand): boolean =>
      shard !== undefined && this.#lost.has(shard) && state !== 'started';
    const lost = [...this.#strands.values()].filter((strand) => isLost(strand) && contains(range, strand.range));
    return lost.flatMap((strand) => this.#drop(strand));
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
    const missingStrand = left.map((gap): Candidate => ({ range: gap, cost: 0, strand: this.#missingStrand(gap) }));
    return [
      ...missed,
      ...this.#choose(gapAt(range, behind), [...candidates, ...missingStrand], [...chosen, ...missingStrand]),
    ];
  }

  /** Existing strands and shards within the range. A shard costs more if it makes existing strands useless. */
  #candidates(range: Range): Candidate[] {
    const live = [...this.#strands.values()].filter((strand) => contains(range, strand.range));
    const asked = new Set(live.map(({ shard }) => shard));
    const shards = this.#options.shards.flatMap((own, shard): Candidate[] => {
      if (asked.has(shard) || this.#lost.has(shard) || !contains(range, own)) return [];
      const inVain = live.filter((strand) => overlap(strand.range, own)).length;
      return inVain > 0 && this.#options.exclusive ? [] : [{ range: own, cost: 1 + inVain, shard }];
    });
    return [...live.map((strand) => ({ range: strand.range, cost: 0, strand })), ...shards];
  }

  #pieces(gap: Range): Candidate[] {
    const shards = this.#options.shards.flatMap((range, shard) =>
      this.#lost.has(shard) ? [] : [{ range, cost: 0, shard }],
    );
    return cut(gap, shards).map(({ piece: { shard }, range }) => ({ range, cost: 1, shard }));
  }

  /** Extends the range by its neighbours without delivered rows, because they can still be replaced. */
  #widen([first, last]: Range, begun: Begun): Range {
    const fixed = [...this.#strands.values()].filter(
      ({ id, shard, state, gap }) =>
        shard === undefined || (state === 'started' ? begun.has(id) : gap.behind !== undefined),
    );
    const [from, to] = this.#options.whole;
    const before = fixed.map(({ range }) => range[1] + 1).filter((place) => place <= first);
    const behind = fixed.map(({ range }) => range[0] - 1).filter((place) => place >= last);
    return [Math.max(from, ...before), Math.min(to, ...behind)];
  }

  /** Keeps, asks and drops strands so that the chosen ones can cover the range. */
  #choose({ range, behind }: Gap, candidates: readonly Candidate[], chosen: readonly Candidate[]): CoverEffect[] {
    const isChosen = new Set(chosen);
    const kept = chosen.flatMap(({ strand }) => (strand?.state === 'started' ? [strand] : []));
    const gaps = without(range, kept).map((gap) => gapAt(gap, behind));
    const effects: CoverEffect[] = [];
    for (const candidate of candidates) {
      const { strand } = candidate;
      const isStarted = strand?.state === 'started';
      if (isStarted && isChosen.has(candidate)) continue;
      const gap = gaps.find((one) => contains(one.range, candidate.range));
      const isWanted = isChosen.has(candidate) || (this.#options.race && !isStarted);
      if (gap === undefined || !isWanted) effects.push(...this.#drop(strand));
      else if (strand === undefined) effects.push(this.#askShard(candidate, gap));
      else this.#move(strand, gap);
    }
    return [...effects, ...gaps.flatMap((gap) => this.#decide(gap))];
  }

  #askShard({ shard = 0, range }: Candidate, gap: Gap): CoverEffect {
    const { id } = this.#newStrand({ shard, range, state: 'asked', gap });
    return { do: 'ask', strand: id, shard, range, behind: gap.behind };
  }

  #miss(range: Range, behind: number | undefined): CoverEffect {
    return { do: 'miss', range, behind, error: this.#errorOf(range) };
  }

  /** Stands for a range that is missing. */
  #missingStrand(range: Range): Strand {
    return this.#newStrand({ shard: undefined, range, state: 'started', gap: gapAt(range, undefined) });
  }

  #newStrand(what: Omit<Strand, 'id'>): Strand {
    const strand = { id: this.#next, ...what };
    this.#next += 1;
    this.#strands.set(strand.id, strand);
    return strand;
  }

  #move(strand: Strand, gap: Gap): void {
    strand.gap = gap;
    if (strand.state === 'ready') gap.ready += sizeOf(strand.range);
  }

  #drop(strand: Strand | undefined): CoverEffect[] {
    return strand !== undefined && this.#strands.delete(strand.id) ? [{ do: 'drop', strand: strand.id }] : [];
  }

  /** Starts the ready strands and drops the others if they cover the gap exactly. */
  #decide(gap: Gap): CoverEffect[] {
    if (gap.ready < sizeOf(gap.range)) return [];
    const all = [...this.#strands.values()].filter((strand) => strand.gap === gap);
    const ready = all
      .filter(({ state }) => state === 'ready')
      .map((strand) => ({ range: strand.range, cost: 1, strand }));
    const { chosen, left } = fill(gap.range, ready);
    if (left.length > 0) return [];
    const started = new Set(chosen.map(({ strand }) => strand));
    const dropped = all.filter((strand) => !started.has(strand)).flatMap((strand) => this.#drop(strand));
    return [...dropped, ...[...started].map((strand) => start(strand))];
  }

  #errorOf(gap: Range): ClusterError {
    const nearest = this.#errors.find(({ range }) => overlap(range, gap)) ?? this.#errors.at(-1);
    return nearest?.error ?? new ClusterError('bad_options', 'No set of shards covers these hashes exactly once.');
  }
}

function gapAt(range: Range, behind: number | undefined): Gap {
  return { range, behind, ready: 0 };
}

function start(strand: Strand): CoverEffect {
  strand.state = 'started';
  return { do: 'start', strand: strand.id };
}
