/*
 * The shuffle of a `groups` request: the types and functions that nodes and the coordinator share. See PROTOCOL.md, "Groups that
 * the nodes combine".
 *
 *     job of a shard ── partial groups ──> slices, by bucket ──> bundles: objects on its node
 *     reducer <── the bundles of its buckets, from all nodes
 *     reducer ── pages of finished groups ──> coordinator
 */
import { ClusterError } from '@muster/base';
import type { ValueCodec } from '../../value/value-codec.ts';
import type { Groups } from './combined.ts';
import { isPart } from './combined.ts';
import type { Block, Dialect, FinishedBlock, GroupColumns, GroupPart } from './group-columns.ts';
import { finishedIn } from './group-columns.ts';
import { hashOfId } from './key-index.ts';
import type { GroupKey } from './keys.ts';
import { idOf } from './keys.ts';
import type { Partial } from './measures.ts';
import { kindOfMeasure } from './measures.ts';
import type { Finished, GroupField, Selection } from './selection.ts';

/** The hash of its key puts a group into one of this many buckets. A reducer holds the groups of one bucket at a time. */
export const buckets = 256;

/** An object with the slices of the buckets from `first` on: a list with a list of slices for each. */
export interface Bundle {
  readonly key: string;
  readonly first: number;
  readonly last: number;
  readonly bytes: number;
  /** Its slices may be blocks, which nodes of earlier releases cannot read. */
  readonly blocks?: boolean;
  /** The key forms of the SQL dialect that made it. Nodes of earlier releases omit this. */
  readonly forms?: Dialect['forms'];
}

/**
 * How far a reducer has come: in the run of buckets that begins with `bucket`, after `count` groups whose hashes add up
 * to `sum`.
 */
export interface PagePosition {
  readonly bucket: number;
  readonly count: number;
  readonly sum: number;
}

export interface ReducerCommand {
  readonly do: 'reduce';
  readonly bundles: readonly Bundle[];
  readonly from: PagePosition;
  readonly last: number;
  readonly selection: Selection;
  /** Whether all its buckets are one run. Otherwise each is a run of its own. */
  readonly isOrdered: boolean;
  /** The forms of keys differ, so equal ones may be in different buckets. It then has all bundles, and sorts them into new buckets. */
  readonly isMixed?: boolean;
}

export type ShuffleCommand = { readonly do: 'partition'; readonly blocks?: boolean } | ReducerCommand;

/** The request cannot be answered, whichever node is asked. */
interface Refusal {
  readonly refused: string;
  readonly code: 'bad_options' | 'incomplete';
}

export type BundleRow = { readonly bundle: Bundle } | Refusal;

export interface PageRow {
  readonly page: Uint8Array;
  readonly fields: readonly GroupField[];
  /** The position after the page. */
  readonly to: PagePosition;
}

/** `lost`: why a bundle could not be fetched. */
export type ReducerRow = PageRow | { readonly lost: string } | Refusal;

export function hashOf(key: GroupKey): number {
  return hashOfId(idOf(key)) >>> 0;
}

/** The fields that all groups of one sheet share. `kinds` is empty for finished groups. */
interface Heading {
  readonly dialect?: Dialect | undefined;
  readonly keyLength: number;
  readonly names: readonly string[];
  readonly kinds: readonly Partial['is'][];
}

/** Groups as one flat list: the elements of a key, then a value for each name. That takes a fraction of the time of objects to pack. */
interface Sheet extends Heading {
  readonly cells: readonly unknown[];
}

/** Returns one packed sheet, or more if it would exceed the limits of a value, each with its number of groups. */
function packed(heading: Heading, cells: readonly unknown[], codec: ValueCodec): [Uint8Array, number][] {
  const width = heading.keyLength + heading.names.length;
  const count = width === 0 ? 1 : cells.length / width;
  try {
    const bytes = codec.pack({ ...heading, cells }, 'a group');
    if (count === 1 || bytes.length < codec.limits.bytes / 2) return [[bytes, count]];
  } catch (error) {
    if (count === 1) throw error;
  }
  const half = width * (count >> 1);
  return [cells.slice(0, half), cells.slice(half)].flatMap((some) => packed(heading, some, codec));
}

function hasNames({ keyLength, names }: Heading, key: GroupKey, fields: object): boolean {
  let at = 0;
  for (const name in fields) if (name !== names[at++]) return false;
  return at === names.length && key.length === keyLength;
}

/** Calls `each` for the groups of a packed sheet. `wrap` makes the value of a field. */
function eachOf<Field>(
  { keyLength, names, kinds, cells }: Sheet,
  wrap: (cell: unknown, is: Partial['is']) => Field,
  each: (key: GroupKey, fields: Record<string, Field>) => void,
): void {
  const blank = Object.fromEntries(names.map((name) => [name, undefined as Field]));
  let at = 0;
  do {
    const key = cells.slice(at, (at += keyLength)) as GroupKey;
    const fields = { ...blank };
    for (let field = 0; field < names.length; field += 1)
      fields[names[field] as string] = wrap(cells[at++], kinds[field] as Partial['is']);
    each(key, fields);
  } while (at < cells.length);
}

/**
 * This many partial groups are packed together, before they reach the old generation, where collection is expensive.
 */
const sliceGroups = 16_384;

/** Sorts partial groups into buckets, as packed slices. */
export class Slicer {
  /** The size of the slices that it holds. */
  bytes = 0;
  readonly #codec: ValueCodec;
  #slices: Uint8Array[][] = Array.from({ length: buckets }, () => []);
  readonly #cells: Map<number, unknown[]> = new Map();
  #heading: Heading | undefined;
  #count = 0;

  constructor(codec: ValueCodec) {
    this.#codec = codec;
  }

  get forms(): Dialect['forms'] {
    return this.#heading?.dialect?.forms;
  }

  /** Whether the row has the measures of the one before. */
  #isAlike(row: unknown): boolean {
    const { key, of } = (row ?? {}) as { readonly key?: unknown; readonly of?: GroupPart['of'] };
    const heading = this.#heading;
    if (heading === undefined || !Array.isArray(key) || of === undefined || !hasNames(heading, key, of)) return false;
    return heading.names.every((name, at) => {
      const is = of[name]?.is;
      return is === heading.kinds[at] || is === `${heading.kinds[at]}+`;
    });
  }

  /** The following groups have the measures of this one. */
  #begin(row: unknown): void {
    if (!isPart(row) || !Array.isArray(row.key))
      throw new ClusterError('bad_options', 'groups needs the rows of partials(); for other rows use scatter.');
    const { key, of, dialect } = row;
    this.#pack();
    const names = Object.keys(of);
    const kinds = Object.values(of).map(({ is }) => kindOfMeasure(is));
    const own = names[kinds.indexOf('own')];
    if (own !== undefined) {
      const text = `The nodes cannot combine "${own}", which is a measure of the job's own; use built-in measures, or reduce with combine.`;
      throw new ClusterError('bad_options', text);
    }
    this.#heading = { keyLength: key.length, names, kinds, ...(dialect && { dialect }) };
  }

  /** @throws ClusterError `bad_options` for what is no partial group, or none that a node can combine; `not_serializable` */
  add(row: unknown, hash?: number): void {
    if (!this.#isAlike(row)) this.#begin(row);
    const { key, of } = row as GroupPart;
    const bucket = (hash ?? hashOf(key)) % buckets;
    let cells = this.#cells.get(bucket);
    if (cells === undefined) this.#cells.set(bucket, (cells = []));
    for (const part of key) cells.push(part);
    for (const name in of) cells.push((of[name] as Partial).state);
    this.#count += 1;
    if (this.#count === sliceGroups) this.#pack();
  }

  /** Adds these groups as blocks. It yields after each bucket, so that its caller can pause. */
  *addColumns(groups: GroupColumns, indexes: readonly number[]): Generator<void, void> {
    const members = this.#slices.map((): number[] => []);
    for (const at of indexes) members[groups.hashAt(at) % buckets]?.push(at);
    for (const [bucket, some] of members.entries()) {
      for (const block of groups.blocks(some)) this.#keep(bucket, this.#codec.pack(block, 'a group'));
      yield;
    }
  }

  /** Returns the slices of each bucket, and starts again. */
  take(): Uint8Array[][] {
    this.#pack();
    const slices = this.#slices;
    this.#slices = slices.map(() => []);
    this.bytes = 0;
    return slices;
  }

  #keep(bucket: number, slice: Uint8Array): void {
    this.#slices[bucket]?.push(slice);
    this.bytes += slice.length;
  }

  #pack(): void {
    for (const [bucket, cells] of this.#cells)
      for (const [slice] of packed(this.#heading as Heading, cells, this.#codec)) this.#keep(bucket, slice);
    this.#cells.clear();
    this.#count = 0;
  }
}

export function addSlice(groups: Pick<Groups, 'addBlock' | 'addPart'>, slice: Uint8Array, codec: ValueCodec): void {
  const content = codec.unpack(slice) as Sheet | Block;
  if ('columns' in content) return groups.addBlock(content);
  eachOf(
    content,
    (state, is): Partial => ({ is, state }),
    (key, of) => groups.addPart({ key, of, dialect: content.dialect }),
  );
}

/** Packs finished groups into pages of at most `max` groups, each with its number of groups. */
export function* pagesOf(groups: readonly Finished[], max: number, codec: ValueCodec): Generator<[Uint8Array, number]> {
  for (let at = 0; at < groups.length;) {
    const first = groups[at] as Finished;
    const heading = { keyLength: first.key.length, names: Object.keys(first.value), kinds: [] };
    const cells: unknown[] = [];
    for (const end = Math.min(at + max, groups.length); at < end; at += 1) {
      const { key, value } = groups[at] as Finished;
      if (!hasNames(heading, key, value)) break;
      for (const part of key) cells.push(part);
      for (const name in value) cells.push(value[name]);
    }
    yield* packed(heading, cells, codec);
  }
}

export function groupsIn(page: Uint8Array, codec: ValueCodec): Finished[] {
  const content = codec.unpack(page) as Sheet | FinishedBlock;
  if ('columns' in content) return finishedIn(content);
  const groups: Finished[] = [];
  eachOf(
    content,
    (cell) => cell,
    (key, value) => groups.push({ key, value }),
  );
  return groups;
}
