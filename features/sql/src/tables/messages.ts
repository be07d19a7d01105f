// The messages between the service, the last stage and the shards of a statement. All requests go to the one job that `declareTables` makes.
//
// A last stage that can read all the data itself sends no request.
//
//   service ── last ──> last stage ── describe ──> shards      once, and again after `stale`
//                                  ── fragments ─> shards
//                                  <─ written, bytes… | found | stale | failed
//                                  ── parts ─────> any nodes   twice for each exchange
//                                  <─ made… | failed
//           <─ rows… | failed
//
// With a `purpose`, the last stage answers with `saved, file…`, `plan` or `table…` in place of rows.
import { ClusterError, type ErrorCode, messageOf } from '@muster/base';
import type { FileKind, ReaderOptions } from './file-options.ts';
import type { Batch } from './packed-columns.ts';
import type { TableDescription } from './table-description.ts';
import type { Lookup, Term, Work } from './terms.ts';

export type ShardId = number | string;

export type Rewrite =
  'all' | 'filters' | 'groups' | 'top' | 'joins' | 'keys' | 'exchange' | 'small' | 'aggregates' | 'database';

/** SQL with the values of $1, $2, … */
export interface Bound {
  readonly text: string;
  readonly values: readonly unknown[];
}

export interface Shard {
  readonly id: ShardId;
  readonly range?: readonly [unknown, unknown] | undefined;
  readonly nodes: readonly string[];
}

/** The cluster as the service knows it when the statement begins. */
export interface Placement {
  readonly nodeCount: number;
  /** How many jobs each node that is up has. */
  readonly loads?: readonly (readonly [node: string, load: number])[];
  /** Empty: there is no map, or its shards overlap. */
  readonly shards: readonly Shard[];
}

/** How a result is written. It has no path, which only the caller knows. */
export interface Output {
  readonly format: FileKind;
  readonly hasTabs: boolean;
  readonly packing: 'gz' | 'zst' | undefined;
  readonly partitionBy: readonly string[];
  readonly escapeFormulas: boolean;
}

/** What a caller wants in place of rows. */
export type Purpose =
  | { readonly is: 'write'; readonly output: Output }
  | { readonly is: 'plan' }
  | { readonly is: 'describe'; readonly only: readonly string[] | undefined };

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
  /** The caller reads packed columns. Version 0.6 does not. */
  readonly takesColumns?: boolean;
  /** Undefined: the statement comes from a job. */
  readonly placement?: Placement | undefined;
  readonly priority?: number | undefined;
  /**
   * It has the statement, and `texts` then has a harmless one. Version 0.6 ignores this field and answers with rows, which shows
   * its age.
   */
  readonly purpose?: Purpose & Pick<LastRequest, 'texts' | 'values'>;
  /** For tests, which compare the rewrites with the plain way. With any list, the shards are asked. */
  readonly without?: readonly Rewrite[];
  /** For tests too: however few the rows and the nodes are. */
  readonly alwaysExchanges?: boolean;
  /** For tests too: these tables count as small, and the others as large. */
  readonly small?: readonly string[];
}

export interface ListedFile {
  readonly name: string;
  /** How many of its first bytes are read. 0: it is unfinished, or has no rows. */
  readonly length: number;
  /** Of CSV and JSON: its index in `layouts`. */
  readonly layout?: number | undefined;
  /** Of CSV and JSON: how many rows those bytes have. Version 0.6 does not count them. */
  readonly rows?: number | undefined;
  /** The size of a file whose end is left out. */
  readonly cutFrom?: number | undefined;
  /** Of a large Parquet file: how many rows each row group has. */
  readonly groups?: readonly number[] | undefined;
}

/** The files of a table as one statement reads them. It holds on every node. */
export interface FileList {
  readonly kind: FileKind;
  readonly files: readonly ListedFile[];
  readonly layouts: readonly Layout[];
  readonly columns: readonly Typed[];
  /** The columns that come from folders such as year=2025. */
  readonly partitions: readonly Typed[];
  readonly cells?: readonly Cells[];
  /** The files and lines that are not read. */
  readonly leftOut?: readonly string[];
}

/** How one file spells the values of a column. */
export interface Variant {
  readonly name: string;
  /** The narrowest spellings that fit them all. Empty: they are text. Undefined: there are none. */
  readonly fits?: readonly string[] | undefined;
  /** Whether the file may use the point to group thousands. */
  readonly favoursComma?: boolean | undefined;
  /** Some cells are empty or have only spaces. Among numbers and times they are null. */
  readonly hasBlank?: boolean | undefined;
}

/** Statistics of the cells of a column, in files that spell them alike. */
export interface Cells extends Variant {
  /** The type that an option or the syntax of JSON gives them. */
  readonly type?: string | undefined;
  /** Of the examined cells: how many are numbers or times, and how many are words. */
  readonly quantities: number;
  readonly texts: number;
  readonly hasCode?: boolean | undefined;
  /** The length that all its whole numbers have. 0: they differ, or some have a sign or a fraction. */
  readonly width?: number | undefined;
  /** The index of the first of the `notations` that all cells have, or `notations.length` if there is none. */
  readonly notation?: number | undefined;
  /** A value that is ambiguous or has no spelling, and its file. */
  readonly example?: string | undefined;
  readonly file?: string;
}

/** How a file of CSV or JSON is written. */
export interface Layout {
  readonly dialect: ReaderOptions;
  /** Empty: DuckDB finds them whenever it reads the file. */
  readonly columns: readonly Typed[];
  /** Only version 0.6 fills it: the formats that fit all its dates or timestamps, DuckDB's choice first. */
  readonly formats: { readonly dateformat?: readonly string[]; readonly timestampformat?: readonly string[] };
  /** Of the columns that are not text. */
  readonly variants?: readonly Variant[];
}

/** The last stage's knowledge of a table of files. */
export interface KnownFiles {
  readonly table: string;
  /** Of files that all nodes see. */
  readonly list?: FileList | undefined;
  readonly listedAt?: number | undefined;
  /** Of each replica's own files: what they have shown on all shards. */
  readonly cells?: readonly Cells[] | undefined;
}

interface Grouped {
  /** The job of the first shard of each list answers for the others too, as far as it can. */
  readonly groups?: readonly (readonly Shard[])[];
}

export interface DescribeRequest extends Grouped {
  readonly stage: 'describe';
  readonly tables: readonly string[];
  readonly files?: FragmentsRequest['files'];
}

/** Asks how a replica stores a table. Version 0.6 answers with a description. */
export interface StorageRequest extends DescribeRequest {
  readonly storageOf: string;
}

export interface FragmentsRequest extends Grouped {
  readonly stage: 'fragments';
  readonly tables: readonly string[];
  /** Undefined: the last stage cannot see the files, so each shard lists the files itself and takes every nth. */
  readonly files?: readonly KnownFiles[] | undefined;
  /** Which share of the files a job reads that was sent to a named node. */
  readonly share?: ShardId;
  /** All shards, each with a digest of the description for which the statement was planned. */
  readonly known: readonly (readonly [ShardId, string])[];
  readonly fragments: readonly Fragment[];
  /** In place of fragments. A shard that declines it answers with `written`, and so does version 0.6. */
  readonly lookup?: Lookup;
  readonly maxBytes: number;
  /** Files of at least `from` bytes stay on their nodes, except on those that cannot be reached. `maxBytes` then replaces the other. */
  readonly byKey?: { readonly from: number; readonly except: readonly string[]; readonly maxBytes: number } | undefined;
}

/** A query over parts. */
export interface Task extends Bound {
  /** The keys of the parts of each table that it reads. */
  readonly inputs: readonly (readonly string[])[];
  /** Its last column is the bucket of each row. */
  readonly isSplit?: boolean;
}

export interface PartsRequest {
  readonly stage: 'parts';
  /** Of DuckDB. */
  readonly version: string;
  readonly settings: Description['settings'];
  readonly tasks: readonly Task[];
  /** For all that its tasks write. */
  readonly maxBytes: number;
}

/** A Parquet file that a node keeps. */
export interface Kept {
  readonly node: string;
  readonly key: string;
  readonly bytes: number;
}

/** Some rows of a fragment. With `path`, they have come to the last stage as bytes. */
export type Part = Kept | { readonly path: string; readonly bytes: number };

/** The parts that a task has written. */
export interface Made {
  readonly is: 'made';
  readonly task: number;
  readonly parts: readonly (Kept & { readonly bucket: number })[];
  readonly rows: number;
  readonly ms: number;
}

export type Request = LastRequest | DescribeRequest | StorageRequest | FragmentsRequest | PartsRequest;

/** A query that shards run, and whose rows they send as a Parquet file. */
export interface Fragment extends Bound {
  /** Undefined: all. */
  readonly shards: readonly ShardId[] | undefined;
  readonly reads: readonly Read[];
  /** The Parquet files of small tables. */
  readonly inputs?: readonly (readonly Uint8Array[])[];
  /** With more bytes from one shard, its join with a small table has not paid. */
  readonly paysUpTo?: number | undefined;
  /** Another way to the same rows. Version 0.6 has a `delegation` of another form, and each ignores the other's. */
  readonly inDatabase?: Delegation;
}

/** The part of a fragment that SQLite or PostgreSQL can run. The text reads the result as its input. */
export type Delegation = Bound & Work;

/** The columns and conditions that one use of a table needs. A shard may provide more, since the fragment applies its conditions itself. */
export interface Read {
  readonly table: string;
  readonly columns: readonly Typed[];
  /** For SQLite and PostgreSQL. The table is their source 0. Version 0.6 neither sends nor reads them. */
  readonly filters?: readonly Term[];
  /** Version 0.6 expects its own form of filters here. */
  readonly conditions: readonly [];
  /** Of files that all nodes see, it needs all, and not the shard's share. */
  readonly isWhole?: boolean;
}

export interface Typed {
  readonly name: string;
  /** In DuckDB's SQL. */
  readonly type: string;
  readonly collation?: string | undefined;
}

/** A column that DuckDB would misread. `restrictions.ts` says what each kind allows. */
export interface Restriction {
  readonly column: string;
  readonly kind:
    | 'order'
    | 'comparison'
    | 'citext'
    | 'padding'
    | 'enum'
    | 'json'
    | 'printed'
    | 'address'
    | 'opaque'
    | 'unclear'
    | 'stated';
  /** For the error, such as `the type inet`. For a column of files, the whole message. */
  readonly has: string;
  /** Of an `order` that `language-order.ts` can follow. */
  readonly language?: string | undefined;
  /** Of an `unclear` column: one of the `notations` that all its cells have. */
  readonly notation?: 'digits' | 'plain' | undefined;
}

/** A table on one shard. */
export interface TableFacts {
  readonly columns: readonly Typed[];
  /** Version 0.6 sends none. */
  readonly restrictions?: readonly Restriction[];
  /** Whether the shard column may have a null. */
  readonly hasNullKey?: boolean;
  /** Whether a sample of the shard column is where the ring would put it. `mostly`: too much of it for chance. Undefined: there is no row. */
  readonly followsRing?: boolean | 'mostly' | undefined;
  /** If it follows another rule: the hashes of some values, which no other shard may have. */
  readonly hashes?: readonly number[] | undefined;
  /** Files that all nodes see, and of which each shard takes its share. Empty if the request has listed them. */
  readonly sharedFiles?: readonly string[];
  readonly reading?: Reading | undefined;
}

/** How the files of a table are read. */
export interface Reading {
  readonly kind: FileKind;
  readonly options: string;
  /** Version 0.6 sends neither `cells` nor `leftOut`. */
  readonly cells?: readonly Cells[] | undefined;
  readonly leftOut?: readonly string[] | undefined;
}

export interface Description {
  readonly shard: ShardId;
  readonly range: readonly [unknown, unknown] | undefined;
  /** The settings of DuckDB that change what SQL means. */
  readonly settings: Readonly<Record<string, string>>;
  /** In the order of the request. */
  readonly tables: readonly TableFacts[];
  /** Roughly the bytes of each, if there are several. They are no part of the digest. */
  readonly sizes?: readonly number[];
}

/** The rows that one shard has sent for one query. */
export interface Sent {
  readonly shard: number | string;
  readonly node: string;
  readonly rows: number;
  readonly bytes: number;
  /** How long the query took there. */
  readonly ms: number;
  /** Why its SQLite or PostgreSQL has left a filter, a join, the groups or the first rows to DuckDB. */
  readonly declined?: string;
}

export interface Host {
  readonly node: string;
  readonly processors: number;
}

/** An error that another replica would have too. It is a row, since a job that throws is repeated. */
export interface Failed {
  readonly is: 'failed';
  readonly code: ErrorCode;
  readonly text: string;
  readonly detail: string | undefined;
  readonly cause: unknown;
  /** Of a statement that would gather too much. */
  readonly explanation?: Explanation | undefined;
}

/** The result of a lookup, with the values that the caller gets. */
export interface Matches {
  readonly is: 'found';
  readonly rows: readonly (readonly unknown[])[];
  readonly sent: Sent;
}

/** `isLast` ends a job, and `isDone` an earlier shard of its group. A replica that takes over begins again with `written`. */
export type ShardReply = { readonly isLast?: boolean; readonly isDone?: boolean } & (
  | { readonly is: 'description'; readonly description: Description; readonly host?: Host }
  | {
      readonly is: 'written';
      readonly shard: ShardId;
      readonly files: readonly (Sent | undefined)[];
      readonly keys?: readonly (string | undefined)[];
    }
  | { readonly is: 'bytes'; readonly shard: ShardId; readonly fragment: number; readonly bytes: Uint8Array }
  | Matches
  // Without `knowsLists`, a last stage of 0.6 would stop sending its lists of files.
  | { readonly is: 'stale'; readonly knowsLists: true }
  | Failed
);

/** How the nodes have divided rows among them. */
export interface Exchanged {
  /** The columns whose hash has decided the bucket of each row. */
  readonly columns: readonly string[];
  readonly buckets: number;
  /** The bytes of each node's buckets, including those that it had itself. */
  readonly received: readonly { readonly node: string; readonly bytes: number }[];
}

/** How a statement was run, for `explain`. */
export interface Explanation {
  /** Whether one executor has read all the data and run the statement's own text, or the shards have sent rows to it. */
  readonly way: 'one executor' | 'shards';
  /** The SQLite or PostgreSQL of one shard has answered the whole statement, and its rows have passed through no DuckDB. */
  readonly isDirect?: boolean;
  /** Why it did not run in one executor. */
  readonly reason?: string;
  /** The queries that shards have run. The last stage reads their rows under `name`. */
  readonly queries: readonly {
    readonly name: string;
    readonly sql: string;
    readonly shards: readonly Sent[];
    /** Only from `explain`: the shards that would run it. */
    readonly asks?: readonly ShardId[];
  }[];
  /** In their order. The queries that follow one have its buckets as their shards. */
  readonly exchanges?: readonly Exchanged[];
  /** Why rows that were worth an exchange went to the last stage. */
  readonly notExchanged?: string | undefined;
  /** The rewrites that would have let less travel, each with the reason against it, and the part of the statement. */
  readonly declined?: readonly {
    readonly rewrite: string;
    readonly reason: string;
    readonly sql?: string | undefined;
  }[];
  /** The files and lines of its tables that are not read, such as a last line that is unfinished. */
  readonly leftOut?: readonly string[] | undefined;
  /** `threads`: how many one executor could use. `steps`: DuckDB's plan in that executor, only from `explain`. */
  readonly last: { readonly node: string; readonly sql: string; readonly threads?: number; readonly steps?: string };
}

export interface Head {
  readonly columns: readonly Typed[];
  readonly explanation: Explanation | undefined;
}

export type Rows = Batch & {
  readonly is: 'rows';
  /** Only in the first batch. */
  readonly head?: Head | undefined;
  /** How many batches there were so far, and a hash of them all. */
  readonly count: number;
  readonly digest: string;
  readonly isLast: boolean;
};

/** The files of a result are written, and their bytes follow. A node that takes over begins again with this. */
export interface Saved {
  readonly is: 'saved';
  readonly head: Head;
  /** `keys`: the values that name its partition. */
  readonly files: readonly {
    readonly keys: readonly (string | null)[];
    readonly rows: number;
    readonly bytes: number;
  }[];
  readonly isLast: boolean;
}

export interface FileBytes {
  readonly is: 'file';
  /** Its index in `Saved.files`. */
  readonly file: number;
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
}

export interface PlanReply {
  readonly is: 'plan';
  readonly head: Head;
  readonly isLast: true;
}

export interface Described {
  readonly is: 'table';
  readonly table: TableDescription;
  readonly isLast: boolean;
}

export interface Storage extends Pick<TableDescription, 'format' | 'fileCount' | 'files'> {
  readonly is: 'storage';
  readonly shard: ShardId;
  /** NaN: unknown. */
  readonly bytes: number;
  readonly isLast: true;
}

/** The replies of a last stage. */
export type Answer = Rows | Saved | FileBytes | PlanReply | Described;

export type Reply = ShardReply | Made | Storage | Answer;

export const tooOld = (task: string): ClusterError =>
  new ClusterError('version_mismatch', `A node runs Muster 0.6 or older, which cannot ${task}; upgrade all nodes.`);

/** Whether DuckDB finds fault with the statement or the values that it meets, and not with its machine. */
export const isFaultOfStatement = (error: unknown): boolean =>
  /^(Binder|Catalog|Conversion|Divide by Zero|Invalid( Input| Type)?|Mismatch Type|Not implemented|Out of Range|Parameter[\w ]*|Parser|Permission|Syntax) Error/i.test(
    messageOf(error),
  );

/** The shards or their tables are no longer those for which the statement was planned. */
export class Stale extends ClusterError {
  constructor() {
    super(
      'unavailable',
      'The shards or their tables keep changing, or differ between nodes; repeat the request. If each node has its own files, make their path a function.',
    );
  }
}

/** A node has lost its parts, or cannot be reached. The shards must write them again. */
export class PartsLost extends Stale {}

export function failed(error: unknown): Failed {
  if (error instanceof ClusterError)
    return { is: 'failed', code: error.code, text: error.text, detail: error.detail, cause: error.cause };
  const code = isFaultOfStatement(error) ? 'bad_options' : 'job_failed';
  return { is: 'failed', code, text: messageOf(error), detail: 'sql', cause: error };
}

export const errorOf = ({ code, text, detail, cause }: Failed): ClusterError =>
  new ClusterError(code, text, { detail, cause });

export function overBudget({ reads }: Fragment, maxBytes: number, cause?: unknown): ClusterError {
  const why = cause === undefined ? '' : ` The nodes could not share the rows: ${messageOf(cause)}`;
  const tables = [...new Set(reads.map((read) => read.table))].join(', ');
  return new ClusterError(
    'limit',
    `The statement would gather more than ${maxBytes} bytes on one node, mostly from ${tables}. Select fewer columns or rows, group or join by the shard column, or raise maxBytes.${why}`,
    { detail: 'maxBytes', cause },
  );
}
