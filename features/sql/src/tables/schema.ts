// Merges the shards' descriptions of a table into one schema, and chooses the types in which its values travel.
import { createHash } from 'node:crypto';
import { badOptions } from '@muster/base';
import type { Sharding } from './declaration.ts';
import type { Session } from './engine.ts';
import type { Description, Restriction, ShardId, TableFacts, Typed } from './messages.ts';
import { type Expression, folded, quoted } from './tree.ts';

/** An expression in which the name of each column is its index in some list. */
export type Formula = Expression;

/** The shard column: rows with equal values in columns of one `domain` are on the same shard. Nulls may be anywhere. */
export interface ShardKey {
  readonly column: string;
  readonly domain: string;
  readonly hasNulls: boolean;
  /** The ring says where each value is. */
  readonly followsRing: boolean;
}

export interface Table {
  readonly name: string;
  readonly columns: readonly Typed[];
  /** The restrictions of all shards. */
  readonly restrictions?: readonly Restriction[];
  readonly isSharded: boolean;
  readonly key: ShardKey | undefined;
  /** After an exchange: rows that agree in all of these columns, also in nulls, are on one shard. */
  readonly together?: readonly string[] | undefined;
  /** The names in `key` and `together` that are no columns, with their formulas over `columns`. */
  readonly formulas?: ReadonlyMap<string, Formula>;
  /** Every shard has exactly these columns. */
  readonly isUniform: boolean;
}

const digests = new WeakMap<Description, string>();

export function digestOf(description: Description): string {
  const plain = (key: string, value: unknown): unknown =>
    key === 'sizes' ? undefined : typeof value === 'bigint' ? String(value) : value;
  const digest =
    digests.get(description) ?? createHash('sha256').update(JSON.stringify(description, plain)).digest('base64');
  digests.set(description, digest);
  return digest;
}

/** Samples may differ between replicas, and with each write. So a description that was just fetched holds whatever they are. */
export const withoutSamples = (description: Description): Description => ({
  ...description,
  tables: description.tables.map((facts) => ({ ...facts, hashes: undefined, reading: undefined })),
});

export const isInteger = (type: string): boolean => /^(U?(TINYINT|SMALLINT|INTEGER|BIGINT)|HUGEINT)$/.test(type);

export const cast = (value: string, { type, collation }: Omit<Typed, 'name'>): string =>
  `CAST(${value} AS ${type})${collation ? ` COLLATE ${collation.split('.').map(quoted).join('.')}` : ''}`;

/** A query with these columns. Those for which `valueOf` has nothing are null. */
export const projection = (columns: readonly Typed[], valueOf: (column: Typed) => string | undefined): string =>
  `SELECT ${columns.map((column) => `${cast(valueOf(column) ?? 'NULL', column)} AS ${quoted(column.name)}`).join(', ')}`;

export const noRows = (columns: readonly Typed[]): string => `${projection(columns, () => undefined)} WHERE false`;

/** Reads a shard's table with the columns that all shards have together. */
export const asUnified = ({ name, columns }: Table): string =>
  `${projection(columns, (column) => quoted(column.name))} FROM (FROM ${quoted(name)} UNION ALL BY NAME ${noRows(columns)})`;

/** Parquet would round or refuse the values of these types, but their texts are exact. Names and labels in quotes are skipped. */
const lossy =
  /"(?:[^"]|"")*"|'(?:[^']|'')*'|(?<!(?:STRUCT|UNION)\()\b(U?HUGEINT|INTERVAL|TIME WITH TIME ZONE|TIMETZ)(?=$|[,)[])/g;

/** A type that Parquet stores exactly. `huge`: the type for integers of 128 bits. */
export const travelling = (type: string, huge = 'VARCHAR'): string =>
  type.replace(lossy, (all, name?: string) => (name ? (name.endsWith('HUGEINT') ? huge : 'VARCHAR') : all));

/** Columns are matched by name, and get the type that UNION would give them. */
export async function unified(
  session: Session,
  name: string,
  sharding: Sharding,
  shards: readonly (readonly [ShardId, TableFacts])[],
): Promise<Table> {
  const variants = new Map<string, { shard: ShardId; column: Typed }[]>();
  for (const [shard, { columns, sharedFiles }] of shards) {
    if (String(sharedFiles) !== String(shards[0]?.[1].sharedFiles))
      throw badOptions(
        `The shards see different files of the table "${name}"; if each has its own, make the path a function.`,
      );
    for (const column of columns) {
      const found = variants.get(folded(column.name)) ?? [];
      const isNew = !found.some(
        (other) => other.column.type === column.type && other.column.collation === column.collation,
      );
      variants.set(folded(column.name), isNew ? [...found, { shard, column }] : found);
    }
  }
  if (variants.size === 0) throw badOptions(`No shard has a file of the table "${name}".`);
  const columns: Typed[] = [];
  for (const found of variants.values()) columns.push(await commonType(session, name, found));
  const isUniform = shards.every(([, facts]) => JSON.stringify(facts.columns) === JSON.stringify(columns));
  const restrictions = restrictionsOf(
    columns,
    shards.map(([, facts]) => facts),
  );
  const table = { name, columns, restrictions, isUniform, isSharded: sharding !== undefined, key: undefined };
  if (typeof sharding !== 'string') return table;
  const key = columns.find((column) => folded(column.name) === folded(sharding));
  if (key === undefined)
    throw badOptions(
      `The table "${name}" has no shard column "${sharding}"; it has ${columns.map((each) => each.name).join(', ')}.`,
    );
  const types = (variants.get(folded(sharding)) ?? []).map(({ column }) => column.type);
  return {
    ...table,
    key: keyOf(
      key,
      types,
      shards.map(([, facts]) => facts),
    ),
  };
}

/** Enums whose labels differ between shards become texts, and so lose their order. */
function restrictionsOf(columns: readonly Typed[], shards: readonly TableFacts[]): Restriction[] {
  const all = shards.flatMap(({ restrictions = [] }) => restrictions);
  return [...new Map(all.map((each) => [`${each.kind} ${each.language} ${each.column}`, each])).values()].map(
    (each) => {
      const isText = columns.some(({ name, type }) => name === each.column && type.startsWith('VARCHAR'));
      return each.kind === 'enum' && isText
        ? { ...each, kind: 'order', has: 'enums that differ between shards' }
        : each;
    },
  );
}

async function commonType(
  session: Session,
  table: string,
  found: readonly { shard: ShardId; column: Typed }[],
): Promise<Typed> {
  const [first, ...others] = found.map(({ column }) => column) as [Typed, ...Typed[]];
  if (others.length === 0) return first;
  const refusal = (cause?: unknown): Error => {
    const all = found.map(
      ({ shard, column }) =>
        `${column.type}${column.collation ? ` COLLATE ${column.collation}` : ''} on shard ${shard}`,
    );
    return badOptions(`The column "${first.name}" of "${table}" is ${all.join(', and ')}; give it one type.`, {
      cause,
    });
  };
  if (others.some(({ collation }) => collation !== first.collation)) throw refusal();
  const union = [first, ...others].map((column) => noRows([column])).join(' UNION ALL ');
  const [common] = await session.describe(union).catch((error: unknown) => Promise.reject(refusal(error)));
  return { ...first, type: (common as Typed).type };
}

/** Values that are equal must also be written alike, or they could have been sent to different shards. */
function keyOf(
  { name, type, collation }: Typed,
  types: readonly string[],
  shards: readonly TableFacts[],
): ShardKey | undefined {
  const family = types.every(isInteger) ? 'integer' : types.length === 1 ? type : '';
  if (collation || !/^(integer|VARCHAR|UUID|DATE|BLOB|BOOLEAN|TIMESTAMP.*|DECIMAL.*\)|ENUM.*\))$/.test(family))
    return undefined;
  if (shards.some(({ sharedFiles }) => sharedFiles)) return undefined;
  const verdicts = new Set(shards.flatMap(({ followsRing }) => followsRing ?? []));
  const hashes = shards.flatMap((facts) => facts.hashes ?? []);
  // Some rows are astray: the ring holds only in part, or a value is on two shards.
  if (verdicts.size > 1 || verdicts.has('mostly') || new Set(hashes).size < hashes.length) return undefined;
  const followsRing = verdicts.has(true);
  const hasNulls = shards.some(({ hasNullKey }) => hasNullKey);
  return { column: folded(name), domain: followsRing ? `${family} by ring` : family, hasNulls, followsRing };
}
