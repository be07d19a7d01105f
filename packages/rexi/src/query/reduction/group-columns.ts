import { fitting } from '@muster/base';
import type { Column, Unit } from './column.ts';
import { columnOf } from './column.ts';
import { plainCopy } from './keep.ts';
import type { GroupKey, KeyId } from './keys.ts';
import { idOf, idOfCell } from './keys.ts';
import type { MeasureKind, Partial } from './measures.ts';
import { partialOf } from './measures.ts';
import { rowWeight, weightOf } from './top.ts';

/** The partial result of a group, as jobs yield it for `reduce`. Plain data. */
export interface GroupPart<Key extends GroupKey = GroupKey, Results = Readonly<Record<string, unknown>>> {
  readonly key: Key;
  readonly of: { readonly [Name in keyof Results]: Partial<Results[Name]> };
}

/** Partial groups as they travel in columns. A column is a typed array if its cells allow that. */
export interface Block {
  readonly names: readonly string[];
  readonly kinds: readonly MeasureKind[];
  readonly units: readonly (Unit | undefined)[];
  readonly keys: ArrayLike<unknown>;
  readonly columns: readonly ArrayLike<unknown>[];
}

/** Fewer groups travel one by one, which costs them less. */
const minBlockGroups = 64;

/** Whether a measure can be in a block. The others have states that may need several rows, or that only the caller can combine. */
export function fitsBlock(kind: MeasureKind): boolean {
  return kind !== 'top' && kind !== 'frequent' && kind !== 'own';
}

/** Groups with the same measures. A group is an index into columns, so most need no object. */
export class GroupColumns {
  readonly names: readonly string[];
  readonly kinds: readonly MeasureKind[];
  readonly columns: readonly Column[];
  /** For each group its key, or the only element of that if it is no object. */
  readonly keys: unknown[] = [];
  readonly #indexes: Map<KeyId, number> = new Map();
  /** An object with a field for each measure. A copy of it is made much faster than an object from entries. */
  readonly #blank: object;

  constructor({ names, kinds }: Pick<Block, 'names' | 'kinds'>) {
    this.names = names;
    this.kinds = kinds;
    this.columns = kinds.map(columnOf);
    this.#blank = Object.fromEntries(names.map((name) => [name, undefined]));
  }

  get size(): number {
    return this.keys.length;
  }

  get travelsInBlocks(): boolean {
    return this.size >= minBlockGroups && this.kinds.every(fitsBlock);
  }

  /** The index of a group. If that is new, the caller must fill its cells. @throws ClusterError `bad_options` for an invalid key */
  indexOf(key: GroupKey): number {
    const id = idOf(key);
    const isBare = key.length === 1 && typeof key[0] !== 'object';
    return this.#indexes.get(id) ?? this.#append(id, isBare ? key[0] : key.map((part) => plainCopy(part)));
  }

  /** The block must have the same measures. */
  addBlock({ keys, columns, units }: Block): void {
    for (let from = 0; from < keys.length; from += 1) {
      const key = keys[from];
      const id = idOfCell(key);
      const at = this.#indexes.get(id) ?? this.#append(id, key);
      for (let field = 0; field < columns.length; field += 1)
        this.columns[field]?.add(at, columns[field]?.[from], units[field]);
    }
  }

  keyAt(at: number): GroupKey {
    const cell = this.keys[at];
    return (Array.isArray(cell) ? cell : [cell]) as GroupKey;
  }

  partAt(at: number, states: readonly unknown[] = this.columns.map((column) => column.stateAt(at))): GroupPart {
    const of: Record<string, Partial> = { ...this.#blank };
    this.names.forEach((name, field) => (of[name] = partialOf(this.kinds[field] as MeasureKind, states[field])));
    return { key: this.keyAt(at), of };
  }

  resultsAt(at: number): Record<string, unknown> {
    const value: Record<string, unknown> = { ...this.#blank };
    for (let field = 0; field < this.names.length; field += 1)
      value[this.names[field] as string] = this.columns[field]?.resultAt(at);
    return value;
  }

  weightAt(at: number): number {
    let weight = weightOf(this.keys[at]);
    for (const { cells } of this.columns) weight += weightOf(cells[at]);
    return weight;
  }

  indexes(): number[] {
    return this.keys.map((_, at) => at);
  }

  /** These groups, in blocks that each fit into a row. */
  *blocks(indexes: readonly number[]): Generator<Block, void> {
    for (let from = 0; from < indexes.length;) {
      const count = fitting(indexes, rowWeight / 2, (at) => this.weightAt(at), from);
      const some = indexes.slice(from, (from += count));
      yield this.#blockOf((cells) => typed(some.map((at) => cells[at])));
    }
  }

  /** All groups, for this process. The block shares their cells. */
  asBlock(): Block {
    return this.#blockOf((cells) => cells);
  }

  #blockOf(take: (cells: unknown[]) => ArrayLike<unknown>): Block {
    const { names, kinds, keys, columns } = this;
    const units = columns.map(({ unit }) => unit);
    return { names, kinds, units, keys: take(keys), columns: columns.map(({ cells }) => take(cells)) };
  }

  #append(id: KeyId, cell: unknown): number {
    this.#indexes.set(id, this.size);
    return this.keys.push(cell) - 1;
  }
}

function typed(cells: unknown[]): ArrayLike<unknown> {
  if (cells.every((cell) => typeof cell === 'number'))
    return cells.every((cell) => Object.is(cell, cell | 0)) ? new Int32Array(cells) : new Float64Array(cells);
  const isLong = (cell: unknown): cell is bigint => typeof cell === 'bigint' && cell === BigInt.asIntN(64, cell);
  return cells.every(isLong) ? new BigInt64Array(cells) : cells;
}
