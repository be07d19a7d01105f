// The protocol between a pipeline's clients and its catalog: all calls, and their answers.
//
// A `Change` is written to the log, a `Question` only reads, and `Results` has the answer to each. A producer calls
// `begin`, writes blocks to the storage, and calls `publish`. A consumer calls `claim`, or `draw` and `take` with a
// sampler, and then `ack` or `nack`. Clients delete unused blocks with `sweep` and `swept`.
import type { BatchErrorCode } from '../errors.ts';
import type { Runs } from './runs.ts';
import { BatchError, type AsideRow } from '../errors.ts';

/** The form of a column's cells. Its first put decides on the type. */
export interface ColumnForm {
  readonly name: string;
  /** `string`, `value`, or the name of a typed array: `Float32Array`. */
  readonly type: string;
  /** Elements of each cell. -1: they differ (ragged). */
  readonly width: number;
  /** The Arrow type that it came with, as JSON. The catalog says it only for an empty list of rows; blocks have their own. */
  readonly arrow?: string | undefined;
}

/** The limits of a partition, and when its rows are removed. */
export interface PartitionOptions {
  /** Rows that it may hold, those of unfinished puts included. New ones wait for room. Default: no limit. */
  readonly rows?: number | undefined;
  /** Bytes that it may hold. New rows wait for room, further columns do not. Default: no limit. */
  readonly bytes?: number | undefined;
  /** Tasks after which a row is removed. Default: rows stay until they are cleared. */
  readonly removeAfter?: readonly string[] | undefined;
  /** Attempts after which a task sets a row aside. Default: 5. */
  readonly attempts?: number | undefined;
  /** Tokens that stay known after tasks have removed their rows, the newest ones. Default: 100,000, and beyond that a put warns. */
  readonly tokens?: number | undefined;
}

/** An object in the storage, by which a client tells that it sees the same one as the others. */
export interface Mark {
  readonly name: string;
  readonly note?: string | undefined;
}

/** One block of a put: the cells of some columns for a range of the put's rows. */
export interface BlockFacts {
  readonly columns: readonly string[];
  /** The first of its rows, counted within the put. */
  readonly start: number;
  readonly count: number;
  readonly bytes: number;
  /** The key, if the storage chose it. */
  readonly note?: string | undefined;
}

/** Calls that change the catalog. Its log has them, so their effect must never change: add others instead. */
export type Change =
  | {
      readonly op: 'join';
      /** The prefix for the names of blocks, if the catalog has none yet. */
      readonly born: string;
      /** The storage of the caller. */
      readonly storage: string;
      /** Its units, if they can change. Those of the first caller count, until somebody changes them. */
      readonly units?: readonly string[] | undefined;
      /** On how many units it keeps each block. */
      readonly copies?: number | undefined;
      /** Its metas without columns have a count. */
      readonly counts?: true;
    }
  /** The storage has this mark, unless somebody else has replaced the one with the name `replaces`. */
  | { readonly op: 'mark'; readonly mark: Mark; readonly replaces?: string | undefined }
  /** Blocks belong on these units from now on. */
  | { readonly op: 'spread'; readonly units: readonly string[] }
  /** All blocks are on the units of this version. */
  | { readonly op: 'settled'; readonly version: number }
  | { readonly op: 'open'; readonly partition: string; readonly options: PartitionOptions }
  /** Gives columns their types before their first put. */
  | { readonly op: 'declare'; readonly partition: string; readonly columns: readonly ColumnForm[] }
  /** Removes a partition with its rows, tasks, tokens and options. */
  | { readonly op: 'remove'; readonly partition: string }
  | {
      readonly op: 'begin';
      readonly partition: string;
      /** Rows that exist. Undefined: new ones. */
      readonly rows?: Runs | undefined;
      readonly count: number;
      readonly columns: readonly ColumnForm[];
      readonly blocks: number;
      readonly bytes: number;
      /** Milliseconds that the put may take. */
      readonly lease: number;
      readonly token?: string | undefined;
      /** Whether the token stands for a key. Earlier builds do not say. */
      readonly isKey?: boolean | undefined;
      /** The room that `reserve` has returned. If it is enough, the put does not wait. */
      readonly room?: number | undefined;
    }
  | {
      /** Keeps room for new rows. */
      readonly op: 'reserve';
      readonly partition: string;
      readonly count: number;
      readonly bytes: number;
      /** Milliseconds after which the room is free again. */
      readonly lease: number;
    }
  /** Gives back what is left of a room. */
  | { readonly op: 'leave'; readonly room: number }
  | {
      readonly op: 'publish';
      readonly put: number;
      readonly blocks: readonly BlockFacts[];
      /** The version of the units on which the blocks are. */
      readonly units?: number | undefined;
      /** The prefix of the names of the blocks. */
      readonly born?: string | undefined;
      /** The claim whose lease must not be over. */
      readonly claim?: number | undefined;
      /** In place of `claim`: a claim of which only the lease is checked. */
      readonly lentBy?: number | undefined;
      /** The task of that claim, which may have been reset. Without a claim, it only says who writes these columns. */
      readonly task?: string | undefined;
      /** The step of that claim, whose rows another rank may have given back. */
      readonly step?: string | undefined;
      /** The same entry of the log acknowledges the rows of that claim. */
      readonly acks?: boolean | undefined;
      /** Tasks that need no column get its rows too. */
      readonly offersAll?: boolean | undefined;
    }
  | { readonly op: 'abandon'; readonly put: number }
  | {
      readonly op: 'claim';
      readonly partition: string;
      readonly task: string;
      readonly columns: readonly string[];
      readonly count: number;
      /** Rows for which the caller waits. Default: 1. */
      readonly least?: number | undefined;
      readonly lease: number;
      /** The number of this call. */
      readonly key?: number | undefined;
      /** Its answer was lost. If it has claimed rows, it gets the same ones. */
      readonly isAgain?: boolean | undefined;
      /** If its lease expires, that counts as a `nack` with `spares`. */
      readonly spares?: boolean | undefined;
      /** Its consumer holds several claims at a time, so the end of its lease spares a single row too. */
      readonly hasOthers?: boolean | undefined;
    }
  | {
      /** Claims rows that a sampler has chosen. */
      readonly op: 'take';
      readonly partition: string;
      readonly task: string;
      /** As `draw` has said it. If somebody else was faster, the answer is `changed`. */
      readonly version: number;
      /** The rows of each rank. One list: all ranks get the same rows. */
      readonly shares: readonly Runs[];
      readonly ranks: number;
      readonly rank: number;
      /** All ranks that ask for one step get rows that were drawn together. */
      readonly step?: string | undefined;
      /** The sampler's state for its next choice. */
      readonly state?: unknown;
      readonly lease: number;
      /** As for `claim`. Ranks need neither, since they find their shares by the step. */
      readonly key?: number | undefined;
      readonly isAgain?: boolean | undefined;
      readonly spares?: boolean | undefined;
      readonly hasOthers?: boolean | undefined;
      /** The sampler has chosen without its state, after a `reset`. */
      readonly isAnew?: boolean | undefined;
      /** Old steps are forgotten only when their claims have ended. */
      readonly keepsOpenSteps?: boolean | undefined;
      /** The other ranks say when they `fetch` their shares. Until then, the step is kept for them, also after a `nack`. */
      readonly fetches?: boolean | undefined;
    }
  /** A rank has got its share of a step. */
  | {
      readonly op: 'fetch';
      readonly partition: string;
      readonly task: string;
      readonly step: string;
      readonly claim: number;
      readonly rank: number;
      /** This claim, and shared rows that wait only for this rank, stay claimed for at least so long. */
      readonly lease?: number | undefined;
    }
  /** Makes a task known, so that it can draw. */
  | { readonly op: 'task'; readonly partition: string; readonly task: string; readonly columns: readonly string[] }
  | {
      readonly op: 'ack';
      readonly claim: number;
      readonly rows?: Runs | undefined;
      /** The rank that has done rows which several ranks share. They are done when all ranks have said so. */
      readonly rank?: number | undefined;
    }
  | {
      readonly op: 'nack';
      readonly claim: number;
      readonly rows?: Runs | undefined;
      readonly reason?: string | undefined;
      /** No attempt is counted. */
      readonly isUntried?: boolean | undefined;
      /** Nobody knows which row is the bad one. If there are several, none is set aside at its first failure. */
      readonly spares?: boolean | undefined;
    }
  | {
      readonly op: 'extend';
      readonly claim: number;
      readonly lease: number;
      /** The consumer begins to work on this claim, which has waited behind its other claims. */
      readonly begins?: boolean | undefined;
    }
  /** A sampler has ended, and chosen none of the `count` rows that were ready at this `version`. */
  | {
      readonly op: 'pass';
      readonly partition: string;
      readonly task: string;
      readonly version: number;
      readonly count: number;
    }
  | {
      readonly op: 'clear';
      readonly partition: string;
      /** Undefined: all. */
      readonly rows?: Runs | undefined;
      /** Undefined: the rows themselves. */
      readonly columns?: readonly string[] | undefined;
      /** Tokens whose last rows go can be used again. */
      readonly freesTokens?: boolean | undefined;
      /** Steps that had these rows are drawn anew. */
      readonly forgetsSteps?: boolean | undefined;
      /** The claim whose lease must not be over. */
      readonly claim?: number | undefined;
    }
  /** No more rows will come. */
  | { readonly op: 'finish'; readonly partition: string }
  | {
      readonly op: 'reset';
      readonly partition: string;
      readonly task: string;
      readonly rows?: Runs | undefined;
      /** Rows that are done stay so. */
      readonly onlyAside?: boolean | undefined;
      /** Steps that had these rows are drawn anew. */
      readonly forgetsSteps?: boolean | undefined;
    }
  | { readonly op: 'sweep'; readonly count: number; readonly lease: number }
  | {
      /** Blocks were deleted. */
      readonly op: 'swept';
      readonly blocks: Runs;
      /** The prefix that their names had. */
      readonly born?: string | undefined;
      /** The version of the units on which they were looked for. */
      readonly units?: number | undefined;
    }
  | {
      /** Keeps all blocks for a while. */
      readonly op: 'hold';
      readonly ms: number;
      /** The checkpoint that is complete. */
      readonly saved?: string | undefined;
      /** The holder. The holds of others go on. */
      readonly by?: string | undefined;
    }
  | {
      /** Restores the state of a checkpoint, piece by piece. */
      readonly op: 'load';
      readonly piece: Uint8Array;
      readonly isLast: boolean;
      /** Where the piece begins, and the `born` of the state. They tell a repeated call from a new one. */
      readonly from?: number | undefined;
      readonly born?: string | undefined;
    }
  /** Sets the tags that `keys` returns for rows that were put with a key. */
  | { readonly op: 'tag'; readonly partition: string; readonly key: string; readonly tags: unknown }
  /** Lets a token be used again. */
  | {
      readonly op: 'forget';
      readonly partition: string;
      readonly token: string;
      /** Only if its first row is gone. */
      readonly ifGone?: boolean | undefined;
    };

/** Calls that only read. */
export type Question =
  | {
      readonly op: 'locate';
      readonly partition: string;
      /** Undefined: all that have the columns. */
      readonly rows?: Runs | undefined;
      readonly columns?: readonly string[] | undefined;
      /** Rows that were removed are left out. */
      readonly skipsGone?: boolean | undefined;
      /** With these, the answer comes in pieces, as that of `state`. */
      readonly from?: number | undefined;
      readonly key?: number | undefined;
    }
  | { readonly op: 'peek'; readonly partition: string; readonly task: string; readonly count: number }
  | {
      /** The rows from which a sampler chooses. */
      readonly op: 'draw';
      readonly partition: string;
      readonly task: string;
      readonly count: number;
      readonly step?: string | undefined;
      readonly rank: number;
      /** The caller knows the call `fetch`. */
      readonly fetches?: boolean | undefined;
      /** Waits until there are other rows than at this draw. */
      readonly seen?: number | undefined;
    }
  /** Rows by the tokens of their puts. Undefined: all that begin with `prefix`. */
  | {
      readonly op: 'keys';
      readonly partition: string;
      readonly prefix: string;
      readonly tokens?: readonly string[] | undefined;
      /** With these, the answer comes in pieces, as that of `state`. */
      readonly from?: number | undefined;
      readonly key?: number | undefined;
    }
  /** Blocks with cells, from a number on. */
  | { readonly op: 'blocks'; readonly from: number; readonly count: number }
  /** The call that waits under this number gets its answer now. */
  | {
      readonly op: 'stop';
      /** Stops all calls from this number up to `waiter`, and gives their claims back untried. */
      readonly since?: number | undefined;
      readonly waiter: number;
    }
  /** Where blocks are. */
  | { readonly op: 'units' }
  /** The mark of the storage. */
  | { readonly op: 'marked' }
  /** Which of these blocks have no cells any more, and can be deleted. */
  | { readonly op: 'unused'; readonly blocks: Runs }
  /** The whole state as it is when the reader `key` asks for the first piece. */
  | { readonly op: 'state'; readonly from: number; readonly key?: number | undefined }
  /** With `from`, as JSON in such pieces, which have room for all names and sizes. */
  | { readonly op: 'status'; readonly from?: number | undefined; readonly key?: number | undefined };

export type Op = Change | Question;

/** Where the cells of a column are: pairs of a block and its number of rows. Block 0: these rows have no such cell. */
export interface ColumnPlaces extends ColumnForm {
  readonly blocks: Runs;
}

/** Rows with the places of their cells. */
export interface Located {
  readonly rows: Runs;
  readonly columns: readonly ColumnPlaces[];
  readonly notes?: Readonly<Record<string, string>> | undefined;
}

export interface Begun {
  /** 0: a put with this token is complete, with these rows. */
  readonly put: number;
  readonly rows: Runs;
  /** The first of its blocks. */
  readonly block: number;
  /** Columns whose vectors have one length only in this put. */
  readonly ragged?: readonly string[];
  /** Its token may have been used and forgotten, by a limit that the user has not chosen. */
  readonly forgetsTokens?: boolean;
}

export interface Reserved {
  readonly room: number;
}

export interface Claimed extends Located {
  readonly claim: number;
  /** Milliseconds that the lease has. */
  readonly lease: number;
  /** Rows that have failed before, with the number of this attempt. */
  readonly attempts: readonly (readonly [row: number, attempt: number])[];
  /** The `attempts` of the partition, if they are set. */
  readonly maxAttempts?: number;
  /** The rank has to `fetch` it. */
  readonly isUnfetched?: boolean | undefined;
}

/** The units between which blocks are spread. */
export interface UnitList {
  /** Grows with each change. */
  readonly version: number;
  readonly names: readonly string[];
  /** Units that are left out, and may still have blocks. */
  readonly former: readonly string[];
}

export interface Joined {
  readonly born: string;
  /** The most copies that a client has asked for. */
  readonly copies?: number | undefined;
  /** Absent: the units of this storage cannot change. */
  readonly units?: UnitList | undefined;
  /** Null: nobody has left one. Absent: this catalog is of a build without marks. */
  readonly mark?: Mark | null | undefined;
}

/** Blocks, with the keys that the storage chose. */
export interface BlockList {
  readonly blocks: Runs;
  readonly notes?: Readonly<Record<string, string>> | undefined;
}

export interface StatePiece {
  readonly piece: Uint8Array;
  /** Bytes of all pieces. */
  readonly size: number;
}

/** A row that has a key. */
export interface Keyed {
  readonly token: string;
  readonly row: number;
  readonly tags?: unknown;
}

/** The rows that a sampler may choose from. */
export interface Drawn extends Located {
  readonly version: number;
  /** Changes whenever the ready rows or their cells do. */
  readonly seen: number;
  readonly state?: unknown;
  /** Rows were reset since the sampler began without a state. */
  readonly isStateOld?: boolean | undefined;
  readonly isOver: boolean;
  /** The other ranks are past this step, so it has no rows. */
  readonly isBehind?: boolean | undefined;
  /** Rows that have failed, and whose next attempt is their last. */
  readonly last?: readonly number[] | undefined;
}

/** How far a task has come with the rows of a partition. */
export interface TaskStatus {
  readonly ready: number;
  readonly claimed: number;
  readonly done: number;
  /** Rows that failed too often. */
  readonly setAside: readonly {
    readonly row: number;
    readonly attempts: number;
    readonly reason?: string | undefined;
  }[];
  /** Milliseconds for which rows have been ready, to the accuracy of 256 rows. */
  readonly lag: number;
}

/** The rows, columns and tasks of a partition. */
export interface PartitionStatus {
  /** Rows that are there. */
  readonly rows: number;
  /** Rows that there have ever been. */
  readonly made: number;
  readonly bytes: number;
  /** Rows of puts that are not complete, and those for which room is reserved. */
  readonly writing: number;
  readonly columns: readonly ColumnForm[];
  readonly tasks: Readonly<Record<string, TaskStatus>>;
  /** Rows that all tasks have done and nobody has removed: if this number grows, rows leak. */
  readonly finished: number;
  /** Whether no more rows will come. */
  readonly isFinished: boolean;
  readonly options: PartitionOptions;
}

/** The state of a pipeline's catalog, by partition. */
export interface CatalogStatus {
  readonly partitions: Readonly<Record<string, PartitionStatus>>;
  /** Puts that are not complete. */
  readonly puts: number;
  /** Blocks that wait to be deleted. */
  readonly garbage: number;
  /** The last complete checkpoint, and the milliseconds since then. Absent: there is none. */
  readonly checkpoint?: { readonly name: string; readonly age: number } | undefined;
}

/** The result of each call. */
export interface Results {
  readonly open: null;
  readonly declare: null;
  readonly remove: BlockList;
  readonly mark: Mark | null;
  readonly marked: Mark | null;
  readonly begin: Begun | 'full';
  /**
   * Null: the put is visible. Blocks: it is, and its acknowledgement has freed these. A list: the rows of the one that had the same
   * token. Units: the blocks have to be there.
   */
  readonly publish: Runs | BlockList | UnitList | null;
  readonly reserve: Reserved | 'full';
  readonly leave: null;
  readonly abandon: BlockList;
  /** `empty`: there is nothing yet. `over`: there will be nothing more. */
  readonly claim: Claimed | 'empty' | 'over';
  readonly take: Claimed | 'changed';
  readonly fetch: null;
  readonly task: null;
  readonly draw: Drawn | Claimed | 'empty';
  readonly ack: BlockList;
  readonly nack: AsideRow | null;
  readonly extend: null;
  readonly pass: 'changed' | null;
  readonly stop: null;
  readonly clear: BlockList;
  readonly reset: null;
  readonly sweep: BlockList;
  /** Units: the blocks may be there as well. */
  readonly swept: UnitList | null;
  readonly join: Joined;
  readonly spread: UnitList;
  readonly settled: UnitList | null;
  readonly units: UnitList | null;
  readonly finish: null;
  readonly hold: null;
  readonly load: null;
  readonly state: StatePiece;
  readonly tag: null;
  readonly forget: null;
  readonly keys: readonly Keyed[] | StatePiece;
  readonly blocks: BlockList;
  readonly unused: BlockList;
  readonly locate: Located;
  readonly peek: Located;
  readonly status: CatalogStatus | StatePiece;
}

export type ResultOf<O extends Op> = Results[O['op']];

/** A failed call harms no other one, so it is a value. */
export interface Refused {
  readonly refused: BatchErrorCode;
  readonly detail: string;
}

export type OpOutcome<O extends Op = Op> = ResultOf<O> | Refused;

export function isRefused(answer: unknown): answer is Refused {
  return typeof answer === 'object' && answer !== null && 'refused' in answer;
}

/** An error that harms no other call becomes an answer. @throws other errors */
export function refusalOf(error: unknown): Refused {
  if (!(error instanceof BatchError)) throw error;
  return { refused: error.code, detail: error.detail ?? '' };
}

export function answerOf<T>(run: () => T): T | Refused {
  try {
    return run();
  } catch (error) {
    return refusalOf(error);
  }
}
