// What the three sides of a statement tell each other. All requests go to the one job that `declareTables` makes.
//
//   service ── last ──> last stage ── describe ──> shards      once, and again after `stale`
//                                  ── fragments ─> shards
//                                  <─ written, bytes… | stale | failed
//           <─ rows… | failed
import { ClusterError, type ErrorCode, messageOf } from '@muster/base';

export type ShardId = number | string;

export type Rewrite = 'all' | 'filters' | 'groups' | 'top' | 'joins' | 'keys';

/** SQL with the values of $1, $2, … */
export interface Bound {
  readonly text: string;
  readonly values: readonly unknown[];
}

export interface LastRequest {
  readonly stage: 'last';
  /** The text around the values. */
  readonly texts: readonly string[];
  readonly values: readonly unknown[];
  /** The name of this job, which it does not know itself. */
  readonly job: string;
  readonly maxBytes?: number | undefined;
  readonly explain?: boolean;
  readonly reportsProgress?: boolean;
  /** For tests, which compare the rewrites with the plain way. */
  readonly without?: readonly Rewrite[];
}

export interface DescribeRequest {
  readonly stage: 'describe';
  readonly tables: readonly string[];
}

export interface FragmentsRequest {
  readonly stage: 'fragments';
  readonly tables: readonly string[];
  /** All shards, each with a digest of the description for which the statement was planned. */
  readonly known: readonly (readonly [ShardId, string])[];
  readonly fragments: readonly Fragment[];
  readonly maxBytes: number;
}

export type Request = LastRequest | DescribeRequest | FragmentsRequest;

/** A query that shards run, and whose rows they send as a Parquet file. */
export interface Fragment extends Bound {
  /** Undefined: all. */
  readonly shards: readonly ShardId[] | undefined;
  readonly reads: readonly Read[];
}

/** What one use of a table needs of it. A shard may provide more, since the fragment applies its conditions itself. */
export interface Read {
  readonly table: string;
  readonly columns: readonly Typed[];
  readonly conditions: readonly Condition[];
}

export interface Condition {
  readonly column: string;
  readonly operator: 'IN' | '<' | '<=' | '>' | '>=' | 'IS NULL' | 'IS NOT NULL';
  /** An `instant` is a bound Date. The other kinds of times are texts with a cast. */
  readonly operands: readonly {
    readonly kind:
      'integer' | 'decimal' | 'double' | 'boolean' | 'text' | 'instant' | 'date' | 'timestamp' | 'timestamptz';
    readonly text: string;
  }[];
}

export interface Typed {
  readonly name: string;
  /** In DuckDB's SQL. */
  readonly type: string;
  readonly collation?: string | undefined;
}

/** A table on one shard. */
export interface TableFacts {
  readonly columns: readonly Typed[];
  /** Whether the shard column may have a null. */
  readonly hasNullKey?: boolean;
  /** Whether a sample of the shard column is where the ring would put it. `mostly`: too much of it for chance. Undefined: there is no row. */
  readonly followsRing?: boolean | 'mostly' | undefined;
  /** If it follows another rule: the hashes of some values, which no other shard may have. */
  readonly hashes?: readonly number[] | undefined;
  /** Files that all nodes see, and of which each shard takes its share. */
  readonly sharedFiles?: readonly string[];
}

export interface Description {
  readonly shard: ShardId;
  readonly range: readonly [unknown, unknown] | undefined;
  /** The settings of DuckDB that change what SQL means. */
  readonly settings: Readonly<Record<string, string>>;
  /** In the order of the request. */
  readonly tables: readonly TableFacts[];
}

/** What one shard has sent for one query. */
export interface Sent {
  readonly shard: number | string;
  readonly node: string;
  readonly rows: number;
  readonly bytes: number;
  /** How long the query took there. */
  readonly ms: number;
}

/** An error that another replica would have too. It is a row, since a job that throws is repeated. */
export interface Failed {
  readonly is: 'failed';
  readonly code: ErrorCode;
  readonly text: string;
  readonly detail: string | undefined;
  readonly cause: unknown;
}

/** A replica that takes over begins again with `written`. */
export type ShardReply = { readonly isLast?: boolean } & (
  | { readonly is: 'description'; readonly description: Description }
  | { readonly is: 'written'; readonly shard: ShardId; readonly files: readonly (Sent | undefined)[] }
  | { readonly is: 'bytes'; readonly shard: ShardId; readonly fragment: number; readonly bytes: Uint8Array }
  | { readonly is: 'stale' }
  | Failed
);

/** What a statement has done. */
export interface Explanation {
  /** The queries that shards have run. The last stage reads their rows under `name`. */
  readonly queries: readonly { readonly name: string; readonly sql: string; readonly shards: readonly Sent[] }[];
  readonly last: { readonly node: string; readonly sql: string };
}

export interface Rows {
  readonly is: 'rows';
  readonly rows: readonly (readonly unknown[])[];
  /** Only in the first batch. */
  readonly head?: { readonly columns: readonly Typed[]; readonly explanation: Explanation | undefined } | undefined;
  /** How many batches there were so far, and a hash of them all. */
  readonly count: number;
  readonly digest: string;
  readonly isLast: boolean;
}

export type Reply = ShardReply | Rows;

/** Whether DuckDB finds fault with the statement or the values that it meets, and not with its machine. */
export const isFaultOfStatement = (error: unknown): boolean =>
  /^(Binder|Catalog|Conversion|Divide by Zero|Invalid( Input| Type)?|Mismatch Type|Not implemented|Out of Range|Parameter[\w ]*|Parser|Permission|Syntax) Error/i.test(
    messageOf(error),
  );

export function failed(error: unknown): Failed {
  if (error instanceof ClusterError)
    return { is: 'failed', code: error.code, text: error.text, detail: error.detail, cause: error.cause };
  const code = isFaultOfStatement(error) ? 'bad_options' : 'job_failed';
  return { is: 'failed', code, text: messageOf(error), detail: 'sql', cause: error };
}

export const errorOf = ({ code, text, detail, cause }: Failed): ClusterError =>
  new ClusterError(code, text, { detail, cause });

export function overBudget({ reads }: Fragment, maxBytes: number): ClusterError {
  const tables = [...new Set(reads.map((read) => read.table))].join(', ');
  return new ClusterError(
    'limit',
    `The statement would gather more than ${maxBytes} bytes on one node, mostly from ${tables}. Select fewer columns or rows, group or join by the shard column, or raise maxBytes.`,
    { detail: 'maxBytes' },
  );
}
