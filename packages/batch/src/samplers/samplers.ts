import { interner } from '../columns/column.ts';
import { BatchError } from '../errors.ts';
import type { Sampler } from './sampler.ts';

/** The places of rows by what a column says, in the order in which groups appear. */
function grouped(by: ArrayLike<unknown>): Map<unknown, number[]> {
  const groups = new Map<unknown, number[]>();
  const same = interner();
  for (let at = 0; at < by.length; at += 1) {
    const key = same(by[at]);
    const places = groups.get(key);
    if (places === undefined) groups.set(key, [at]);
    else places.push(at);
  }
  return groups;
}

/**
 * Takes only whole groups: rows with the same value in the column `by`, `size` of them. For instance, all answers to one
 * prompt. Groups that are not complete wait.
 */
export function groupsOf(by: string, size: number): Sampler<never> {
  return {
    columns: [by],
    least: size,
    choose({ columns }, { count }) {
      const whole = [...grouped(columns[by] as ArrayLike<unknown>).values()].filter(({ length }) => length >= size);
      const wanted = Math.floor(count / size);
      if (wanted === 0 || whole.length < wanted) return undefined;
      return { shares: [whole.slice(0, wanted).flatMap((places) => places.slice(0, size))] };
    },
  };
}

export interface BalancedOptions {
  /** A column of numbers: the length or the cost of each row. */
  readonly by: string;
  /** A column that says which rows stay together. Default: each row is on its own. */
  readonly group?: string | undefined;
}

/**
 * Gives each rank a share of `count` rows: as many groups as the others, and about the same sum of lengths. Each group
 * goes to the rank with the least so far, the longest group first.
 */
export function balanced({ by, group }: BalancedOptions): Sampler<never> {
  return {
    columns: group === undefined ? [by] : [by, group],
    needsAll: group !== undefined, // No size tells it that a group has further rows.
    choose({ rows, columns }, { count, ranks }) {
      if (rows.length < count) return undefined;
      const lengths = columns[by] as ArrayLike<number>;
      const ids = group === undefined ? rows : (columns[group] as ArrayLike<unknown>);
      const groups: { readonly places: readonly number[]; readonly length: number }[] = [];
      let left = count;
      for (const places of grouped(ids).values()) {
        if (places.length > left) continue;
        groups.push({ places, length: places.reduce((sum, at) => sum + Number(lengths[at]), 0) });
        left -= places.length;
      }
      if (groups.length === 0)
        throw new BatchError('bad_request', `each group that is ready has more than ${count} rows; claim more`);
      const most = Math.ceil(groups.length / ranks);
      const shares = Array.from({ length: ranks }, () => ({ places: [] as number[], groups: 0, length: 0 }));
      for (const { places, length } of groups.toSorted((a, b) => b.length - a.length)) {
        const open = shares.filter((share) => share.groups < most);
        const share = open.reduce((least, each) => (each.length < least.length ? each : least));
        share.places.push(...places);
        share.groups += 1;
        share.length += length;
      }
      return { shares: shares.map(({ places }) => places) };
    },
  };
}
