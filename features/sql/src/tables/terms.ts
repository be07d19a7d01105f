// Terms: the expressions that a last stage offers to SQLite and PostgreSQL. `term-builder.ts` makes them from DuckDB's
// trees, with every constant computed and every cast spelled out. `term-printer.ts` turns them into a database's SQL.

/** Each has its type in DuckDB's SQL. */
export type Term = ColumnTerm | ValueTerm | CallTerm | AmongTerm | UnknownTerm;

export interface ColumnTerm {
  readonly is: 'column';
  readonly type: string;
  readonly table: string;
  /** Tells the uses of tables in one query apart. */
  readonly source: number;
  readonly name: string;
}

export interface ValueTerm {
  readonly is: 'value';
  readonly type: string;
  /** As DuckDB prints it. An instant is in UTC, without an offset. */
  readonly text: string | null;
}

export interface CallTerm {
  readonly is: 'call';
  readonly type: string;
  readonly name: string;
  readonly operands: readonly Term[];
}

/** `sought IN (SELECT key FROM its table WHERE filters)`. */
export interface AmongTerm {
  readonly is: 'among';
  readonly type: 'BOOLEAN';
  readonly sought: ColumnTerm;
  readonly key: ColumnTerm;
  readonly filters: readonly Term[];
}

/** A condition that only DuckDB computes. */
export interface UnknownTerm {
  readonly is: 'unknown';
  readonly type: 'BOOLEAN';
  readonly reason: string;
  /** It is true for at least the same rows. */
  readonly implied?: Term | undefined;
}

export type Unit = 'month' | 'day' | 'hour' | 'minute';

/** A query that a database runs in place of DuckDB. Without `first`, it is grouped by the items without an aggregate. */
export interface Work {
  readonly from: Joined;
  readonly filters: readonly Term[];
  readonly items: readonly Item[];
  readonly first?: { readonly count: number; readonly orders: readonly Order[] } | undefined;
}

/** A whole statement for a few rows of one table, which a database answers without DuckDB. */
export interface Lookup {
  readonly from: Pick<ColumnTerm, 'table' | 'source'>;
  readonly columns: readonly ColumnTerm[];
  readonly filters: readonly Term[];
  readonly orders: readonly Order[];
  readonly limit?: number;
}

/** A larger result takes the usual way. */
export const maxLookupRows = 1_000;
export const maxLookupBytes: number = 2 ** 18;

export type Joined =
  | Pick<ColumnTerm, 'table' | 'source'>
  | { readonly left: Joined; readonly right: Joined; readonly isOuter: boolean; readonly on: readonly Term[] };

export interface Item {
  /** Undefined: it counts rows. */
  readonly term?: Term | undefined;
  readonly aggregate?: string;
  readonly filter?: Term | undefined;
  /** The term is a column of times, and any time of the same month, day, hour or minute may stand for its value. */
  readonly unit?: Unit;
}

export interface Order {
  readonly term: Term;
  readonly isDescending: boolean;
  readonly hasNullsFirst: boolean;
}

/** The most values in one list of IN. */
export const maxOperands = 1_000;

const kinds = {
  integer: /^(U?(TINYINT|SMALLINT|INTEGER)|BIGINT)$/,
  decimal: /^DECIMAL\(\d+, ?\d+\)$/,
  double: /^DOUBLE$/,
  date: /^DATE$/,
  timestamp: /^TIMESTAMP$/,
  instant: /^TIMESTAMP WITH TIME ZONE$/,
  boolean: /^BOOLEAN$/,
  text: /^VARCHAR$/,
  label: /^ENUM\(.*\)$/s,
  uuid: /^UUID$/,
};

export type Kind = keyof typeof kinds | 'other';

export const kindOf = ({ type }: { readonly type: string }): Kind =>
  (Object.keys(kinds) as (keyof typeof kinds)[]).find((kind) => kinds[kind].test(type)) ?? 'other';

export const isTime = (term: { readonly type: string }): boolean => /date|timestamp|instant/.test(kindOf(term));

/** How many digits an integer or a decimal may have before and after its point. */
export interface Digits {
  readonly whole: number;
  readonly places: number;
}

export function digitsOf({ type }: { readonly type: string }): Digits {
  const [, digits = 19, places = 0] = /^DECIMAL\((\d+), ?(\d+)/.exec(type) ?? [];
  return { whole: Number(digits) - Number(places), places: Number(places) };
}

export const call = (name: string, operands: readonly Term[], type = 'BOOLEAN'): CallTerm => ({
  is: 'call',
  type,
  name,
  operands,
});

export const value = (text: string | null, type = 'VARCHAR'): ValueTerm => ({ is: 'value', type, text });

/** Why a part of this condition stays with DuckDB. Undefined: none does. */
export function reasonIn(term: Term): string | undefined {
  if (term.is === 'unknown') return term.reason;
  const parts = term.is === 'call' ? term.operands : term.is === 'among' ? term.filters : [];
  return parts.map(reasonIn).find(Boolean);
}
