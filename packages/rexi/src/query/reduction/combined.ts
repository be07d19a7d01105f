// Merges the partial groups of a GROUP BY into final ones, in the coordinator or in a reducer.
import { ClusterError, isObject } from '@muster/base';
import type { Block, GroupPart } from './group-columns.ts';
import { fitsBlock, GroupColumns } from './group-columns.ts';
import type { GroupKey, KeyId } from './keys.ts';
import { idOf } from './keys.ts';
import type { Partial } from './measures.ts';
import { combinerOf, isMeasure, kindOfMeasure, resultOf } from './measures.ts';
import { compareOrdered, compareStrictly } from './order.ts';
import type { Finished, Selection } from './selection.ts';
import { candidatesIn, checkOrdered, selected } from './selection.ts';

/** Default of `maxGroups`. */
export const defaultMaxGroups = 100_000;

interface GroupsLimits {
  readonly combine?: Readonly<Record<string, unknown>>;
  readonly maxGroups?: number;
  /**
   * The forms (data types) of the key columns seen so far, shared by all buckets of one request. Equal keys in two
   * forms may be in two buckets, so any difference is then refused.
   */
  readonly forms?: Map<string, string> | undefined;
}

/** Combines partial groups from the nodes. They can arrive in any order, and any number per key. */
export class Groups {
  /** The groups are here for as long as all have the same measures, and those fit a block. From then on they are in `#groups`. */
  #columns: GroupColumns | undefined;
  readonly #groups: Map<KeyId, GroupPart> = new Map();
  readonly #job: string;
  readonly #maxGroups: number;
  readonly #combine: Readonly<Record<string, unknown>>;
  readonly #selection: Selection;
  readonly #forms: Map<string, string>;
  readonly #isBucket: boolean;
  /** The error to throw if two keys turn out to be equal. Undefined: all have the same forms. */
  #mixed: ClusterError | undefined;

  constructor(
    job: string,
    { combine = {}, maxGroups = defaultMaxGroups, forms }: GroupsLimits,
    selection: Selection = {},
  ) {
    this.#forms = forms ?? new Map<string, string>();
    this.#isBucket = forms !== undefined;
    this.#selection = selection;
    this.#job = job;
    this.#maxGroups = maxGroups;
    this.#combine = combine;
  }

  /** @throws ClusterError `bad_options` for rows that are no partial groups, `limit` for too many groups. */
  add(row: unknown): void {
    if (hasBlock(row)) return this.addBlock(row.block);
    if (!isPart(row))
      throw this.#invalid(
        'reduce needs the rows of partials(); for other rows pass { initial, reduce }, or use scatter.',
      );
    this.addPart(row);
    // So that a missing combiner is always reported.
    for (const name in row.of) this.#combiner(name, (row.of[name] as Partial).is);
  }

  /** Like `add`, for a row that is known to be a partial group. */
  addPart(part: GroupPart): void {
    const partials = Object.values(part.of);
    const groups = this.#columnsFor(
      Object.keys(part.of),
      partials.map(({ is }) => kindOfMeasure(is)),
      part.dialect,
    );
    if (groups === undefined) return this.#addSingle(part);
    const at = groups.indexOf(part.key);
    groups.columns.forEach((column, field) => column.add(at, partials[field]?.state));
    if (groups.size > this.#maxGroups) throw this.#tooMany();
  }

  addBlock(block: Block): void {
    const groups = this.#columnsFor(block.names, block.kinds, block.dialect) ?? new GroupColumns(block);
    groups.addBlock(block);
    if (groups !== this.#columns) for (const part of partsOf(groups)) this.#addSingle(part);
    if (groups.size > this.#maxGroups) throw this.#tooMany();
  }

  #columnsFor(names: Block['names'], kinds: Block['kinds'], dialect: Block['dialect']): GroupColumns | undefined {
    if (dialect?.forms !== undefined) this.#checkForms(dialect.forms);
    if (dialect?.unordered !== undefined) checkOrdered(this.#selection, dialect.unordered);
    if (this.size === 0 && kinds.every(fitsBlock)) this.#columns = new GroupColumns({ names, kinds, dialect });
    const groups = this.#columns;
    if (groups === undefined) return undefined;
    const isSame = (name: string, at: number): boolean => name === groups.names[at] && kinds[at] === groups.kinds[at];
    if (names.length === groups.names.length && names.every(isSame)) return groups;
    this.#columns = undefined;
    for (const part of partsOf(groups)) this.#addSingle(part);
    return undefined;
  }

  #checkForms(forms: Readonly<Record<string, string>>): void {
    for (const name in forms) {
      const [known, form] = [this.#forms.get(name), forms[name] as string];
      if (known === undefined) this.#forms.set(name, form);
      if (known === undefined || known === form) continue;
      this.#mixed ??= this.#invalid(
        `The type of the column "${name}" differs between shards (${known} and ${form}), so equal keys would form different groups. Cast it to one type in the query.`,
      );
      // Only the database knows which instant a day or a plain time is.
      if (this.#isBucket || /timestamptz|time zone/.test(known + form)) throw this.#mixed;
    }
  }

  #addSingle(part: GroupPart): void {
    const id = idOf(part.key);
    const known = this.#groups.get(id);
    if (known === undefined && this.#groups.size >= this.#maxGroups) throw this.#tooMany();
    this.#groups.set(id, known === undefined ? part : this.#combined(known, part));
  }

  get size(): number {
    return (this.#columns ?? this.#groups).size;
  }

  /** Undefined: there are no groups, or they do not fit into columns. */
  get columns(): GroupColumns | undefined {
    return this.#columns;
  }

  /** The partial groups so far. */
  get parts(): GroupPart[] {
    return this.#columns === undefined ? [...this.#groups.values()] : partsOf(this.#columns);
  }

  /** The partial groups so far as rows for `add`: one block if that is worthwhile. */
  get rows(): unknown[] {
    return this.#columns?.travelsInBlocks === true ? [{ block: this.#columns.asBlock() }] : this.parts;
  }

  /** Any one of the partial groups. */
  get sample(): GroupPart | undefined {
    return this.#columns?.partAt(0) ?? this.#groups.values().next().value;
  }

  /** Joins the groups whose keys differ only as `1` and `1n` do. @throws ClusterError `bad_options` for other forms of one key */
  joined(): Groups {
    if (this.#mixed === undefined) return this;
    const groups = new Groups(this.#job, { maxGroups: this.#maxGroups }, this.#selection);
    let key: GroupKey | undefined;
    for (const part of this.parts.sort((a, b) => compareStrictly(a.key, b.key))) {
      if (key === undefined || compareOrdered(key, part.key) !== 0) key = part.key;
      groups.addPart({ ...part, key });
    }
    groups.#mixed = this.#mixed;
    groups.#checkKeys();
    return groups;
  }

  #checkKeys(): void {
    if (this.#mixed && new Set(this.parts.map(({ key }) => idOf(formless(key)))).size < this.size) throw this.#mixed;
  }

  /** The selected groups, in their order. @throws ClusterError `bad_options` if the selection does not fit them. */
  get value(): Finished[] {
    this.#checkKeys();
    const [columns, selection, sample] = [this.#columns, this.#selection, this.sample as GroupPart];
    if (columns !== undefined) return selected(candidatesIn(columns, selection), () => sample, selection);
    const like = ({ key }: Finished): GroupPart => this.#groups.get(idOf(key)) as GroupPart;
    return selected(finished(this.#groups.values()), like, selection);
  }

  /**
   * Like `value`, for a selection without order and limit. Yields `size` groups at a time, so that their objects are
   * short-lived.
   */
  *portions(size: number, byKey: boolean): Generator<Finished[], void> {
    const [columns, sample] = [this.#columns, this.sample as GroupPart];
    if (columns === undefined) return yield this.value;
    const indexes = byKey ? columns.indexesByKey() : columns.indexes();
    for (let from = 0; from < indexes.length; from += size) {
      const some = indexes.slice(from, from + size).map((at) => columns.finishedAt(at));
      yield this.#selection.where?.length ? selected(some, () => sample, this.#selection) : some;
    }
  }

  #combined(a: GroupPart, b: GroupPart): GroupPart {
    const of = { ...a.of };
    for (const name in b.of) if (of[name] === undefined) throw this.#unlike(name, b.of[name] as Partial, undefined);
    for (const name in of) {
      const [one, other] = [of[name] as Partial, b.of[name]];
      if (other === undefined || (other.is !== one.is && kindOfMeasure(other.is) !== kindOfMeasure(one.is)))
        throw this.#unlike(name, one, other);
      of[name] = { is: one.is, state: this.#combiner(name, one.is)(one.state, other.state) };
    }
    return { ...a, of };
  }

  #combiner(name: string, is: Partial['is']): (a: unknown, b: unknown) => unknown {
    const builtIn = combinerOf(is);
    const own = Object.hasOwn(this.#combine, name) ? this.#combine[name] : undefined;
    if (builtIn !== undefined && own === undefined) return builtIn;
    if (builtIn !== undefined)
      throw this.#invalid(`combine.${name} is not needed, because ${is} has a built-in combiner; remove it.`);
    if (own !== undefined) return own as (a: unknown, b: unknown) => unknown;
    throw this.#invalid(
      `combine.${name} is missing; pass a function (a, b) that combines two results of the job's custom measure.`,
    );
  }

  #unlike(name: string, one: Partial, other: Partial | undefined): ClusterError {
    return this.#invalid(
      `"${name}" is measured as ${one.is} at one node and as ${other?.is ?? 'nothing'} at another; deploy the same job to all nodes.`,
    );
  }

  #tooMany(): ClusterError {
    const text = `There are more than ${this.#maxGroups} groups; stream them with groups(), choose a lower groupLevel, or raise maxGroups.`;
    return new ClusterError('limit', text, { job: this.#job, detail: 'groups' });
  }

  #invalid(text: string): ClusterError {
    return new ClusterError('bad_options', text, { job: this.#job });
  }
}

/** One key for all forms in which databases give a number or a time. */
export function formless(key: GroupKey): GroupKey {
  return key.map(formlessPart) as GroupKey;
}

function formlessPart(part: unknown): unknown {
  if (typeof part === 'object') return part;
  const text = String(typeof part === 'boolean' || Number.isInteger(part) ? BigInt(part as number) : (part as string));
  if (/^-?\d+\.\d+$/.test(text)) return /\.0+$/.test(text) ? text.replace(/\.0+$/, '') : String(Number(text));
  return /^[\d-]{10}T[\d:]{8}\.\d+Z?$/.test(text) ? text.replace(/(T00:00:00\.)?0*Z?$/, '') : text;
}

function partsOf(groups: GroupColumns): GroupPart[] {
  return groups.indexes().map((at) => groups.partAt(at));
}

function* finished(parts: Iterable<GroupPart>): Generator<Finished, void> {
  for (const { key, of } of parts) {
    const value: Record<string, unknown> = { ...of };
    for (const name in value) value[name] = resultOf(value[name] as Partial);
    yield { key, value };
  }
}

function hasBlock(row: unknown): row is { readonly block: Block } {
  const kinds = (row as { readonly block?: Block } | undefined)?.block?.kinds;
  return Array.isArray(kinds) && kinds.every(isMeasure);
}

export function isPart(row: unknown): row is GroupPart {
  if (!isObject(row) || !('key' in row) || !('of' in row) || !isObject(row.of)) return false;
  return Object.values(row.of).every((partial) => isObject(partial) && 'is' in partial && isMeasure(partial.is));
}
