// Arithmetic of hash ranges, and the choice of pieces that cover a gap, for `Cover`.

/** Hashes from the first to the last, both included. */
export type Range = readonly [first: number, last: number];

/** A candidate, such as a shard, that serves exactly this hash range. */
interface Piece {
  readonly range: Range;
  readonly cost: number;
}

/** The best choice among the first pieces. */
interface Choice<P> {
  readonly size: number;
  readonly cost: number;
  /** The last chosen piece, and the number of pieces before it. */
  readonly piece?: P;
  readonly before: number;
}

/**
 * Chooses the pieces that cover the most hashes of a gap without overlapping. Among equal choices, it takes the
 * cheapest. `left` is the rest of the gap; it is empty if the pieces can cover the gap exactly.
 */
export function fill<P extends Piece>(gap: Range, pieces: readonly P[]): { chosen: P[]; left: Range[] } {
  const within = pieces.filter(({ range }) => contains(gap, range)).sort((a, b) => a.range[1] - b.range[1]);
  // The best choice among the first 0, 1, 2, … pieces.
  const best: Choice<P>[] = [{ size: 0, cost: 0, before: 0 }];
  within.forEach((piece, i) => {
    const before = countBefore(within, i, piece.range[0]);
    const { size, cost } = best[before] as Choice<P>;
    const used = { size: size + sizeOf(piece.range), cost: cost + piece.cost, piece, before };
    const unused = best[i] as Choice<P>;
    const isBetter = used.size > unused.size || (used.size === unused.size && used.cost < unused.cost);
    best.push(isBetter ? used : unused);
  });
  const chosen: P[] = [];
  for (let last = best.at(-1); last?.piece !== undefined; last = best[last.before]) chosen.unshift(last.piece);
  return { chosen, left: without(gap, chosen) };
}

/** Chooses as few pieces as possible, and trims them, so that they cover all of the gap that any piece covers. */
export function cut<P extends Piece>(gap: Range, pieces: readonly P[]): { readonly piece: P; readonly range: Range }[] {
  const chosen: { readonly piece: P; readonly range: Range }[] = [];
  for (let at = gap[0]; at <= gap[1];) {
    const here = pieces.filter(({ range: [first, last] }) => first <= at && at <= last);
    const [piece] = here.sort((a, b) => b.range[1] - a.range[1] || a.cost - b.cost);
    const next = Math.min(...pieces.map(({ range: [first] }) => first).filter((first) => first > at), gap[1] + 1);
    if (piece !== undefined) chosen.push({ piece, range: [at, Math.min(piece.range[1], gap[1])] });
    at = piece === undefined ? next : piece.range[1] + 1;
  }
  return chosen;
}

/** Splits a range at these hashes. */
export function cutAt([first, last]: Range, hashes: readonly number[]): Range[] {
  const within = hashes.filter((hash) => first < hash && hash <= last);
  const from = [...new Set([first, ...within])].sort((a, b) => a - b);
  return from.map((hash, i) => [hash, (from[i + 1] ?? last + 1) - 1]);
}

/** Subtracts other ranges, which must be sorted by their start. */
export function without(whole: Range, others: readonly { readonly range: Range }[]): Range[] {
  const left: Range[] = [];
  let next = whole[0];
  for (const { range } of others) {
    if (range[0] > next) left.push([next, range[0] - 1]);
    next = Math.max(next, range[1] + 1);
  }
  return next > whole[1] ? left : [...left, [next, whole[1]]];
}

export function contains([first, last]: Range, [from, to]: Range): boolean {
  return first <= from && to <= last;
}

export function overlap([first, last]: Range, [from, to]: Range): boolean {
  return first <= to && from <= last;
}

export function sizeOf([first, last]: Range): number {
  return last - first + 1;
}

/** Counts the pieces that end before a hash. The first `count` pieces are sorted by their end. */
function countBefore(pieces: readonly Piece[], count: number, hash: number): number {
  let [low, high] = [0, count];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((pieces[middle] as Piece).range[1] < hash) low = middle + 1;
    else high = middle;
  }
  return low;
}
