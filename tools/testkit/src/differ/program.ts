/**
 * The programs of `muster-differ` as data: the actions of a caller, and the steps of its jobs. The same interpreter
 * runs them on a cluster and in plain JavaScript. Removing parts of the tree gives a smaller program.
 */
import type { Spec } from './values.ts';

/** One step of a job. With `part`, only the job of that part performs it. */
export type Step = { readonly part?: number } & (
  | { readonly do: 'give'; readonly value: Spec; readonly times?: number }
  /** Yields the same object several times, and changes it in between. */
  | { readonly do: 'reuse'; readonly times: number }
  /** Yields a value from the arguments. */
  | { readonly do: 'echo' }
  | { readonly do: 'wait'; readonly ms: number }
  /** Reports progress and writes to the log. No caller reads them. */
  | { readonly do: 'say'; readonly value: Spec }
  | { readonly do: 'fail'; readonly error: Spec }
  /** Waits until the job is aborted. */
  | { readonly do: 'hang' }
);

export interface Script {
  readonly steps: readonly Step[];
  /** Whether each row contains its part and its number, so that rows of different parts can be distinguished. */
  readonly labelled?: boolean;
}

/** How rows are read. */
export interface Reader {
  readonly by: 'row' | 'batch' | 'array' | 'ahead';
  /** Leaves the stream, or aborts its signal, after this number of rows. */
  readonly leave?: { readonly after: number; readonly how: 'break' | 'throw' | 'abort' };
  /** Pauses for `ms` after every `every` rows. */
  readonly rest?: { readonly every: number; readonly ms: number };
}

/** Where a single job runs. */
export type Target = { readonly shard?: number; readonly node?: number; readonly key?: string };

/** The request has one job for each of these. */
export type Over = 'shards' | 'nodes' | { readonly parts: number };

export interface Ask {
  readonly do: 'ask';
  readonly verb: 'call' | 'hedged' | 'quorum' | 'all' | 'broadcast';
  readonly job: 'list' | 'sharedList' | 'inlineList';
  readonly script: Script;
  readonly given?: Spec;
  readonly place?: Target;
  readonly over?: Over;
  readonly partial?: boolean;
  readonly timeout?: number;
}

export interface Read {
  readonly do: 'read';
  readonly verb: 'stream' | 'unordered' | 'merge' | 'cover';
  readonly job: 'rows' | 'ownRows';
  readonly script: Script;
  readonly reader: Reader;
  readonly given?: Spec;
  readonly place?: Target;
  readonly over?: Over;
  readonly partial?: boolean;
  readonly limit?: number;
  readonly skip?: number;
  readonly timeout?: number;
}

/** Counts and measures groups on the nodes. */
export interface Measure {
  readonly do: 'measure';
  readonly rows: readonly (number | null | undefined)[];
  readonly groups: number;
  readonly level?: number;
  readonly over: Over;
}

/** Merges, pages or groups a table with the values of databases. Each number of `rows` stands for a row. */
export interface Query {
  readonly do: 'query';
  /** `json` and `token` read a merge page by page, and keep the position in that form. With `streamed`, the nodes combine the groups. */
  readonly verb: 'merge' | 'json' | 'token' | 'groups' | 'streamed';
  readonly rows: readonly number[];
  readonly over: Over;
  readonly direction?: 'asc' | 'desc';
  readonly nulls?: 'first' | 'last';
  /** The most rows, rows per page, or groups. */
  readonly limit?: number;
  /** The fewest rows of a group. */
  readonly least?: number;
}

/** Runs a job for each item. An item has a `value`, or else the row of a database with the number `sale`. */
export interface MapOver {
  readonly do: 'map';
  readonly job: 'mapped' | 'sharedMapped' | 'inlineMapped';
  readonly items: readonly {
    readonly sale: number;
    readonly value?: Spec;
    /** What the job waits, throws, or returns instead. */
    readonly ms?: number;
    readonly fail?: Spec;
    readonly give?: Spec;
  }[];
  /** `reusing` yields one object again and again. */
  readonly source: 'plain' | 'reusing' | 'slow' | 'stream';
  /** The source throws after its last item. */
  readonly breaks?: boolean;
  readonly options: {
    readonly concurrency?: number;
    readonly batch?: number;
    readonly buffer?: number;
    readonly ordered?: boolean;
    readonly partial?: boolean;
    readonly retry?: { readonly job_failed: number };
  };
  /** Leaves the loop after this number of results. */
  readonly leave?: number;
}

/** A message to an actor. The answer depends on all earlier messages. */
export type Message =
  | { readonly say: 'add'; readonly value: Spec }
  | { readonly say: 'count' }
  | { readonly say: 'last' }
  | { readonly say: 'all'; readonly leave?: number }
  | { readonly say: 'fail'; readonly error: Spec };

export interface Talk {
  readonly do: 'talk';
  /** After a `fail`, a `ledger` keeps its state, and a `fragile` actor starts again. */
  readonly kind: 'ledger' | 'fragile';
  readonly messages: readonly Message[];
  /** Whether all messages are sent before the first answer. */
  readonly atOnce?: boolean;
}

/** Keeps a value at its node, reads it here and in another job, and drops it. */
export interface Keep {
  readonly do: 'keep';
  readonly value: Spec;
  readonly how: 'key' | 'auto' | 'put' | 'inside';
  readonly thenDrop?: boolean;
}

/** Uses a store, which must behave like a Map. */
export interface Shelve {
  readonly do: 'shelve';
  readonly in: 'memory' | 'file' | 'server';
  readonly moves: readonly {
    readonly move: 'put' | 'get' | 'drop' | 'exists';
    readonly at: number;
    readonly value: Spec;
  }[];
}

/** Sends values to a number of followers. */
export interface Follow {
  readonly do: 'follow';
  readonly values: readonly Spec[];
  readonly followers: number;
  readonly batch: number;
}

export type Action =
  | Ask
  | Read
  | Measure
  | Query
  | MapOver
  | Talk
  | Keep
  | Shelve
  | Follow
  | { readonly do: 'together'; readonly times: number; readonly actions: readonly Action[] };

export interface Program {
  readonly actions: readonly Action[];
}
