// The built-in samplers: `groupsOf` claims whole groups of rows, and `balanced` spreads rows evenly over ranks.
import { types } from 'node:util';
import { aText, isInteger, shown } from '@muster/base';
import { interner, packedText } from '../columns/column.ts';
import { BatchError } from '../errors.ts';
import { checkCall } from '../options.ts';
import { builtIn, type Sampler } from './sampler.ts';

/** Normalizes a cell, so that equal values compare equal: sorts keys, and turns undefined into null. */
function canonical(cell: unknown): unknown {
  if (typeof cell !== 'object' || cell === null) return cell ?? null;
  if (Array.isArray(cell)) return cell.map(canonical);
  if (types.isMap(cell)) return new Map(byKeys([...cell]));
  if (types.isSet(cell)) return new Set(byKeys([...cell].map((item) => [canonical(item), null])).map(([item]) => item));
  return Object.prototype.toString.call(cell) === '[object Object]'
    ? Object.fromEntries(byKeys(Object.entries(cell)))
    : cell;
}

/** Keys may be of several types, which `<` does not order. */
const orderOf = (key: unknown): string => (typeof key === 'object' ? packedText(key) : `${typeof key} ${String(key)}`);

const byKeys = <Key>(entries: [Key, unknown][]): [Key, unknown][] =>
  entries.toSorted(([a], [b]) => (orderOf(a) < orderOf(b) ? -1 : 1)).map(([key, value]) => [key, canonical(value)]);

/** Groups the indexes of rows by the value of a column, in order of first appearance. */
function grouped(by: ArrayLike<unknown>): Map<unknown, number[]> {
  const groups = new Map<unknown, number[]>();
  const same = interner();
  for (let at = 0; at < by.length; at += 1) {
    const key = same(canonical(by[at]));
    const places = groups.get(key);
    if (places === undefined) groups.set(key, [at]);
    else places.push(at);
  }
  return groups;
}

/**
 * Takes only whole groups: rows with the same value in the column `by`, `size` of them. For instance, all answers to one
 * prompt. Groups that are not complete wait. A claim has several groups of one value only if there are too few other values.
 */
export function groupsOf(by: string, size: number): Sampler<never> {
  if (!aText.holds(by) || !isInteger(size, 1))
    throw new BatchError(
      'bad_request',
      `groupsOf needs a column and a size from 1 on; got ${shown(by)} and ${shown(size)}`,
    );
  return builtIn({
    columns: [by],
    least: size,
    choose({ columns }, { count }) {
      const wanted = Math.floor(count / size);
      const groups: number[][] = [];
      let left = [...grouped(columns[by] as ArrayLike<unknown>).values()];
      for (let end = size; groups.length < wanted && left.length > 0; end += size) {
        left = left.filter(({ length }) => length >= end);
        for (const places of left.slice(0, wanted - groups.length)) groups.push(places.slice(end - size, end));
      }
      return wanted === 0 || groups.length < wanted ? undefined : { shares: [groups.flat()] };
    },
  });
}

/** Options of the sampler `balanced`. */
export interface BalancedOptions {
  /** A column of numbers: the length or the cost of each row. Null and NaN count as 0. */
  readonly by: string;
  /** A column that says which rows stay together. Default: each row is on its own. */
  readonly group?: string | undefined;
}

/**
 * Gives each rank a share of `count` rows: as many groups as the others, and about the same sum of lengths. Each group
 * goes to the rank with the least so far, the longest group first.
 *
 * Only ready rows of a `group` stay together, so write a group in one put.
 */
export function balanced(options: BalancedOptions): Sampler<never> {
  checkCall('balanced', options, { rules: { by: aText, group: aText }, needed: ['by'] });
  const { by, group } = options;
  return builtIn({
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
        groups.push({ places, length: places.reduce((sum, at) => sum + (Number(lengths[at]) || 0), 0) });
        left -= places.length;
      }
      if (groups.length === 0)
        throw new BatchError('bad_request', `each group that is ready has more than ${count} rows; claim more`);
      const max = Math.ceil(groups.length / ranks);
      const shares = Array.from({ length: ranks }, () => ({ places: [] as number[], groups: 0, length: 0 }));
      for (const { places, length } of groups.toSorted((a, b) => b.length - a.length)) {
        const open = shares.filter((share) => share.groups < max);
        const share = open.reduce((least, each) => (each.length < least.length ? each : least));
        for (const at of places) share.places.push(at);
        share.groups += 1;
        share.length += length;
      }
      return { shares: shares.map(({ places }) => places) };
    },
  });
}
