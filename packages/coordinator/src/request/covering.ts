// Runs a request over overlapping shards: creates, starts and drops its parts as `Cover` decides.
import { ClusterError } from '@muster/base';
import type { ValueCodec } from '@muster/rexi';
import type { MissingPart } from '../contract/results.ts';
import type { CoverEffect } from '../cover/cover.ts';
import { Cover } from '../cover/cover.ts';
import type { Range } from '../cover/filling.ts';
import { cut, cutAt, fill, without } from '../cover/filling.ts';
import type { PartSpec } from '../placement/placement.ts';
import { idOf } from '../placement/ring.ts';
import { positionOf, valueWith } from './bookmark.ts';
import { Part } from './part.ts';
import type { RequestSpec } from './request-spec.ts';

export interface CoveringOptions {
  readonly spec: Omit<RequestSpec<never>, 'merge' | 'replyFormat' | 'partBuffer'>;
  readonly codec: ValueCodec;
  /** Whether the job answers for a part of a shard. */
  readonly ranged: boolean;
  /** The parts that are asked now. They come and go. */
  readonly parts: Part[];
  /** Asks the part's replicas. */
  readonly begin: (part: Part) => void;
  /** The part's rows count from now on. */
  readonly start: (part: Part) => void;
  /** The part is no longer needed. */
  readonly drop: (part: Part) => void;
  /** No replica answers for these ranges. */
  readonly missed: (missing: readonly MissingPart[]) => void;
}

/** A shard, or a piece of one. */
interface Askable {
  readonly part: PartSpec;
  /** Its shard's place among the parts of the request. */
  readonly rank: number;
}

/** Asks overlapping shards so that each hash of the ring is answered for exactly once. `Cover` decides, this class acts. */
export class Covering {
  readonly #options: CoveringOptions;
  readonly #cover: Cover;
  readonly #askables: readonly Askable[];
  /** Failed parts stay, because others resume after their rows. */
  readonly #byAskedRange: Map<number, Part> = new Map();
  /** Attempts of parts that were removed. */
  #replacedBefore = 0;

  constructor(options: CoveringOptions) {
    const { ranged, spec } = options;
    const { parts, race, exclusive = false, partial } = spec;
    this.#options = options;
    this.#askables = parts.flatMap((part, rank) => this.#matchingPieces(part).map((piece) => ({ part: piece, rank })));
    const shards = this.#askables.map(({ part }) => rangeOf(part));
    this.#cover = new Cover({ whole: wholeOf(parts), shards, race, ranged, exclusive, partial });
  }

  /** Attempts beyond those that answer. */
  get replaced(): number {
    return this.#options.parts.reduce((sum, { plan }) => sum + plan.replaced, this.#replacedBefore);
  }

  begin(): void {
    const { spec, codec } = this.#options;
    this.#askables.forEach(({ part }, shard) => {
      const error = resumeError(part, spec.startAfter, codec);
      if (error !== undefined) this.#cover.exclude(shard, error);
    });
    this.#perform(this.#cover.begin());
  }

  /** An attempt of the part is ready to start, or has its value. */
  ready({ askedRange }: Part): void {
    this.#perform(this.#cover.ready(askedRange));
  }

  /** That attempt has failed, and the part has others. */
  unready({ askedRange }: Part): void {
    this.#cover.unready(askedRange);
  }

  /** No attempt of the part is left. `isFinal`: another shard would fail in the same way. */
  failed(part: Part, error: ClusterError, isFinal: boolean): void {
    const hadBegun = hasBegun(part); // Its removal ends it.
    const has = (askedRange: number): boolean => {
      const other = this.#byAskedRange.get(askedRange);
      return other === part ? hadBegun : other !== undefined && hasBegun(other);
    };
    this.#remove(part);
    this.#perform(this.#cover.failed(part.askedRange, { error, isFinal, begun: { has } }));
  }

  #perform(effects: readonly CoverEffect[]): void {
    const missing: MissingPart[] = [];
    for (const effect of effects) {
      if (effect.do === 'ask') this.#ask(effect);
      else if (effect.do === 'miss') missing.push(this.#miss(effect));
      else this.#startOrDrop(effect);
    }
    if (missing.length > 0) this.#options.missed(missing);
  }

  #ask({ askedRange, shard, range, behind }: Extract<CoverEffect, { do: 'ask' }>): void {
    const { spec, parts, begin } = this.#options;
    const { part: whole, rank } = this.#askables[shard] as Askable;
    const before = behind === undefined ? undefined : this.#byAskedRange.get(behind)?.mark;
    const part = new Part(this.#partOf(whole, range), rank, spec, { askedRange, before });
    this.#byAskedRange.set(askedRange, part);
    parts.push(part);
    begin(part);
  }

  /** If rows of the range were delivered, a finished part keeps their position for bookmarks. */
  #miss({ range, behind, error }: Extract<CoverEffect, { do: 'miss' }>): MissingPart {
    const { spec, parts } = this.#options;
    const lost = behind === undefined ? undefined : this.#byAskedRange.get(behind);
    if (lost?.mark !== undefined) {
      const cover = { askedRange: lost.askedRange, before: lost.mark };
      const finished = new Part(this.#partOf(lost.spec, range), lost.rank, spec, cover);
      finished.over = true;
      parts.push(finished);
    }
    return { shard: this.#nameOf(range), error };
  }

  /** Another effect may have ended the part already. */
  #startOrDrop({ do: what, askedRange }: Extract<CoverEffect, { do: 'start' | 'drop' }>): void {
    const part = this.#byAskedRange.get(askedRange);
    if (part === undefined || part.over) return;
    if (what === 'start') return this.#options.start(part);
    this.#remove(part);
    this.#byAskedRange.delete(askedRange);
  }

  #remove(part: Part): void {
    const { parts, drop } = this.#options;
    parts.splice(parts.indexOf(part), 1);
    this.#replacedBefore += part.plan.replaced + 1;
    drop(part);
  }

  /**
   * Returns the part. If it does not match the bookmark and the job can answer for pieces, it is split at the
   * bookmark's ranges.
   */
  #matchingPieces(part: PartSpec): PartSpec[] {
    const { ranged, spec, codec } = this.#options;
    const { startAfter } = spec;
    if (startAfter === undefined || !ranged || resumeError(part, startAfter, codec) === undefined) return [part];
    const ends = startAfter.parts.flatMap(({ range }) => (range ? [Number(range[0]), Number(range[1]) + 1] : []));
    return cutAt(rangeOf(part), ends).map((range) => this.#partOf(part, range));
  }

  /** The part, limited to a piece of its range. */
  #partOf(part: PartSpec, range: Range): PartSpec {
    if (isEqual(rangeOf(part), range)) return part;
    return { ...part, range, value: valueWith(part, { range }, this.#options.codec) };
  }

  /** The shard with exactly this range, or the default id of the range. */
  #nameOf(range: Range): number | string {
    return this.#options.spec.parts.find((part) => isEqual(rangeOf(part), range))?.shard ?? idOf(range);
  }
}

/** Whether rows of the part were delivered, so that it cannot start over. */
function hasBegun({ over, plan, mark }: Part): boolean {
  return over || plan.hasHandedOn || mark !== undefined;
}

/** The error if the part cannot resume from the bookmark. Undefined: it can. */
function resumeError(
  part: PartSpec,
  startAfter: RequestSpec<never>['startAfter'],
  codec: ValueCodec,
): ClusterError | undefined {
  try {
    positionOf(part, startAfter, codec);
    return undefined;
  } catch (error) {
    if (error instanceof ClusterError) return error;
    throw error;
  }
}

/**
 * Whether some of the parts cover each hash exactly once. If jobs can answer for pieces of a shard, it is enough that
 * they cover everything.
 */
export function canCover(all: readonly PartSpec[], some: readonly PartSpec[], ranged: boolean): boolean {
  const whole = wholeOf(all);
  const pieces = some.map((part) => ({ range: rangeOf(part), cost: 1 }));
  return fill(whole, pieces).left.length === 0 || (ranged && without(whole, cut(whole, pieces)).length === 0);
}

function wholeOf(parts: readonly PartSpec[]): Range {
  return [0, Math.max(...parts.map((part) => rangeOf(part)[1]))];
}

function rangeOf({ range = [0, 0] }: PartSpec): Range {
  return range;
}

function isEqual([first, last]: Range, [from, to]: Range): boolean {
  return first === from && last === to;
}
