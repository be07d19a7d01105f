// Stores the groups of a GROUP BY in columns, and converts them to and from blocks, their compact form in transit.
import type { Column, Unit } from './column.ts';
import { columnOf } from './column.ts';
import { plainCopy } from './keep.ts';
import { KeyIndex } from './key-index.ts';
import type { GroupKey } from './keys.ts';
import { idOf, idOfCell } from './keys.ts';
import type { MeasureKind, Partial } from './measures.ts';
import { partialOf } from './measures.ts';
import type { Collation } from './order.ts';
import { compareStrictly } from './order.ts';
import { rowWeight, weightOf } from './top.ts';

/** How the database that groups come from would sort them. */
export interface Dialect {
  /** One for each element of the key. */
  readonly keys: readonly Collation[];
  /** For each element of the key: its column, if only the database knows its order, as with an enum or a collation by language. */
  readonly unordered?: readonly (string | null)[];
  readonly nulls: Readonly<Record<'asc' | 'desc', 'first' | 'last'>>;
  /** The form of the values in each column of the key, by its name. Equal values in different forms would be different groups. */
  readonly forms?: Readonly<Record<string, string>>;
}

/** The partial result of a group, as jobs yield it for `reduce`. Plain data. */
export interface GroupPart<Key extends GroupKey = GroupKey, Results = Readonly<Record<string, unknown>>> {
  readonly key: Key;
  readonly dialect?: Dialect | undefined;
  readonly of: { readonly [Name in keyof Results]: Partial<Results[Name]> };
}

/** Partial groups as they travel in columns. A column is a typed array if its cells allow that. */
export interface Block {
  readonly dialect?: Dialect | undefined;
  readonly names: readonly string[];
  readonly kinds: readonly MeasureKind[];
  readonly units: readonly (Unit | undefined)[];
  /** A text is the JSON of a list of texts, which is quicker to write and read than the list. */
  readonly keys: ArrayLike<unknown> | string;
  readonly columns: readonly ArrayLike<unknown>[];
}

/** Finished groups in the same form. */
export type FinishedBlock = Pick<Block, 'names' | 'keys' | 'columns'>;

/** Fewer groups travel one by one, which costs them less. */
const minBlockGroups = 64;
/** The most groups in a block, since adding one blocks the event loop. */
const maxBlockGroups = 16_384;

/** Whether a measure can be in a block. The others have states that may need several rows, or that only the caller can combine. */
export function fitsBlock(kind: MeasureKind): boolean {
  return kind !== 'top' && kind !== 'frequent' && kind !== 'own';
}

/** Groups with the same measures. A group is an index into columns, so most need no object. */
export class GroupColumns {
  readonly dialect: Dialect | undefined;
  readonly names: readonly string[];
  readonly kinds: readonly MeasureKind[];
  readonly columns: readonly Column[];
  /** For each group its key, or the only element of that if it is no object. */
  readonly keys: unknown[] = [];
  readonly #index: KeyIndex = new KeyIndex();
  /** An object with a field for each measure. A copy of it is made much faster than an object from entries. */
  readonly #blank: object;

  constructor({ names, kinds, dialect }: Pick<Block, 'names' | 'kinds' | 'dialect'>) {
    this.dialect = dialect;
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
    const at = this.#index.numberOf(idOf(key));
    const isBare = key.length === 1 && typeof key[0] !== 'object';
    if (at === this.size) this.keys.push(isBare ? key[0] : key.map((part) => plainCopy(part)));
    return at;
  }

  /** The block must have the same measures. */
  addBlock({ keys: sent, columns, units }: Block): void {
    const keys = keysIn(sent);
    for (let from = 0; from < keys.length; from += 1) {
      const key = keys[from];
      const at = this.#index.numberOf(idOfCell(key));
      if (at === this.size) this.keys.push(key);
      for (let field = 0; field < columns.length; field += 1)
        this.columns[field]?.add(at, columns[field]?.[from], units[field]);
    }
  }

  hashAt(at: number): number {
    return (this.#index.hashes[at] as number) >>> 0;
  }

  keyAt(at: number): GroupKey {
    return keyOfCell(this.keys[at]);
  }

  partAt(at: number, states: readonly unknown[] = this.columns.map((column) => column.stateAt(at))): GroupPart {
    const of: Record<string, Partial> = { ...this.#blank };
    this.names.forEach((name, field) => (of[name] = partialOf(this.kinds[field] as MeasureKind, states[field])));
    return { key: this.keyAt(at), of, ...(this.dialect && { dialect: this.dialect }) };
  }

  finishedAt(at: number): { key: GroupKey; value: Record<string, unknown> } {
    const value: Record<string, unknown> = { ...this.#blank };
    for (let field = 0; field < this.names.length; field += 1)
      value[this.names[field] as string] = this.columns[field]?.resultAt(at);
    return { key: this.keyAt(at), value };
  }

  weightAt(at: number): number {
    let weight = weightOf(this.keys[at]);
    for (const { cells } of this.columns) weight += weightOf(cells[at]);
    return weight;
  }

  indexes(): number[] {
    return this.keys.map((_, at) => at);
  }

  indexesByKey(): number[] {
    const { keys } = this;
    const type = typeof keys[0];
    if (type !== 'object' && keys.every((key) => typeof key === type))
      return this.indexes().sort((a, b) => ((keys[a] as string) < (keys[b] as string) ? -1 : 1));
    return this.indexes().sort((a, b) => compareStrictly(this.keyAt(a), this.keyAt(b)));
  }

  /** These groups, in blocks that each fit into a row. */
  *blocks(indexes: readonly number[]): Generator<Block, void> {
    const whole = this.asBlock();
    const cellsOf = ({ cells }: Column, some: readonly number[]): unknown[] => picked(cells, some);
    for (let from = 0; from < indexes.length; from += maxBlockGroups)
      for (const [, piece] of this.#pieces(indexes.slice(from, from + maxBlockGroups), cellsOf))
        yield { ...whole, ...piece };
  }

  /** Like `blocks`, with results in place of states. Each block comes with its indexes. */
  finishedBlocks(indexes: readonly number[]): Iterable<[readonly number[], FinishedBlock]> {
    return this.#pieces(indexes, (column, some) => some.map((at) => column.resultAt(at)));
  }

  /** Weighs whole columns, since most have no cell that must be inspected, and splits batches that are too heavy. */
  *#pieces(
    indexes: readonly number[],
    cellsOf: (column: Column, some: readonly number[]) => unknown[],
  ): Generator<[readonly number[], FinishedBlock], void> {
    if (indexes.length === 0) return;
    const cells = picked(this.keys, indexes);
    const keys = cells.every(isShortText) ? JSON.stringify(cells) : typed(cells);
    const columns = this.columns.map((column) => typed(cellsOf(column, indexes)));
    const rows = Math.ceil(columns.reduce((sum, each) => sum + weightOf(each), weightOf(keys)) / (rowWeight / 2));
    const size = Math.ceil(indexes.length / rows);
    if (size === indexes.length) return yield [indexes, { names: this.names, keys, columns }];
    for (let from = 0; from < indexes.length; from += size)
      yield* this.#pieces(indexes.slice(from, from + size), cellsOf);
  }

  /** All groups, for this process. The block shares their cells. */
  asBlock(): Block {
    const { names, kinds, keys, columns, dialect } = this;
    const units = columns.map(({ unit }) => unit);
    return { names, kinds, units, ...(dialect && { dialect }), keys, columns: columns.map(({ cells }) => cells) };
  }
}

export function finishedIn({ names, keys: sent, columns }: FinishedBlock): ReturnType<GroupColumns['finishedAt']>[] {
  const keys = keysIn(sent);
  const blank = Object.fromEntries(names.map((name): [string, unknown] => [name, undefined]));
  const groups = [];
  for (let at = 0; at < keys.length; at += 1) {
    const value = { ...blank };
    for (let field = 0; field < names.length; field += 1) value[names[field] as string] = columns[field]?.[at];
    groups.push({ key: keyOfCell(keys[at]), value });
  }
  return groups;
}

function keysIn(sent: Block['keys']): ArrayLike<unknown> {
  return typeof sent === 'string' ? (JSON.parse(sent) as string[]) : sent;
}

function keyOfCell(cell: unknown): GroupKey {
  return (Array.isArray(cell) ? cell : [cell]) as GroupKey;
}

function picked(cells: readonly unknown[], indexes: readonly number[]): unknown[] {
  const some: unknown[] = indexes.slice();
  for (let at = 0; at < indexes.length; at += 1) some[at] = cells[indexes[at] as number];
  return some;
}

/** Long texts gain nothing from JSON, and could exceed the length of a string together. */
function isShortText(cell: unknown): boolean {
  return typeof cell === 'string' && cell.length < 64;
}

function typed(cells: unknown[]): ArrayLike<unknown> {
  if (typeof cells[0] === 'bigint') return asLongs(cells) ?? cells;
  let areSmall = true;
  for (const cell of cells) {
    if (typeof cell !== 'number') return cells;
    areSmall &&= cell === (cell | 0) && !Object.is(cell, -0);
  }
  return new (areSmall ? Int32Array : Float64Array)(cells as number[]);
}

function asLongs(cells: readonly unknown[]): BigInt64Array | undefined {
  const longs = new BigInt64Array(cells.length);
  for (let at = 0; at < cells.length; at += 1) {
    const cell = cells[at];
    if (typeof cell !== 'bigint') return undefined;
    longs[at] = cell;
    if (longs[at] !== cell) return undefined;
  }
  return longs;
}
