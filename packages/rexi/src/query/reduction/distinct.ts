// Computes the measure `distinct`: a HyperLogLog estimate of the number of different values, which merges across nodes.

/**
 * Bits of a hash that select a register. With 4,096 registers, the typical error is 1.6 %, and hardly ever above 5 %.
 */
const indexBits = 12;
const registers = 2 ** indexBits;
/** Bits whose leading zeros are counted. */
const rankBits = 32;
/** Maximum number of listed registers. Beyond that, an array of all registers is smaller. */
const maxListed = 512;

/**
 * The state of a HyperLogLog counter, at most 4 KiB. It stores a rank per register: the longest run of leading zeros,
 * plus one. Few registers are stored as a list, many as one byte each.
 */
export type Seen = ReadonlyMap<number, number> | Uint8Array;

export function seen(before: Seen | undefined, value: string): Seen {
  // oxlint-disable-next-line no-restricted-globals -- each executor loads this file, and most need no crypto
  const hash = process.getBuiltinModule('node:crypto').createHash('sha256').update(value).digest();
  return raise(before ?? new Map(), hash.readUInt16BE(0) % registers, Math.clz32(hash.readUInt32BE(2)) + 1);
}

/** Merges two counters. Changes `a`. */
export function seenByEither(a: Seen, b: Seen): Seen {
  let all = a;
  for (const [index, rank] of b.entries()) if (rank > 0) all = raise(all, index, rank);
  return all;
}

function raise(known: Seen, index: number, rank: number): Seen {
  if (known instanceof Uint8Array) {
    if (rank > (known[index] ?? 0)) known[index] = rank;
    return known;
  }
  const listed = known as Map<number, number>;
  if (rank > (listed.get(index) ?? 0)) listed.set(index, rank);
  if (listed.size <= maxListed) return listed;
  const all = new Uint8Array(registers);
  for (const [at, best] of listed) all[at] = best;
  return all;
}

/**
 * Estimates the number of different values with Ertl's estimator, which needs no corrections for small or large
 * numbers.
 */
export function countSeen(known: Seen): number {
  const ranks = Array.from({ length: rankBits + 2 }, () => 0);
  const size = known instanceof Uint8Array ? registers : known.size;
  ranks[0] = registers - size;
  for (const rank of known.values()) ranks[rank] = (ranks[rank] ?? 0) + 1;
  let sum = registers * full(1 - (ranks[rankBits + 1] ?? 0) / registers);
  for (let rank = rankBits; rank > 0; rank -= 1) sum = (sum + (ranks[rank] ?? 0)) / 2;
  sum += registers * empty((ranks[0] ?? 0) / registers);
  return Math.round(registers ** 2 / (2 * Math.LN2 * sum));
}

/** The contribution of empty registers, by their share. It also ends for NaN, because nodes may send anything. */
function empty(share: number): number {
  if (share === 1) return Infinity;
  let [power, weight, sum, before] = [share, 1, share, -Infinity];
  while (sum > before) {
    power *= power;
    before = sum;
    sum += power * weight;
    weight *= 2;
  }
  return sum;
}

/** The contribution of saturated registers, by the share of the others. */
function full(share: number): number {
  if (share === 0 || share === 1) return 0;
  let [root, weight, sum, before] = [share, 1, 1 - share, Infinity];
  while (sum < before) {
    root = Math.sqrt(root);
    before = sum;
    weight /= 2;
    sum -= (1 - root) ** 2 * weight;
  }
  return sum / 3;
}
