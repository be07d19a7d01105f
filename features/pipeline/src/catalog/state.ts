// The types of a pipeline catalog's state: its open puts, claims and reservations, and the whole `CatalogState`.

import type { Blocks } from './blocks.ts';
import type { ColumnForm, Mark, UnitList } from './ops.ts';
import type { Partition } from './partition.ts';
import type { Runs } from './runs.ts';

/** A put whose blocks are being written. */
export interface Put {
  readonly partition: string;
  readonly rows: Runs;
  readonly isNew: boolean;
  readonly columns: readonly ColumnForm[];
  readonly block: number;
  readonly blocks: number;
  readonly bytes: number;
  readonly token: string | undefined;
  readonly isKey?: boolean | undefined;
  readonly until: number;
  readonly lease: number;
}

/** Rows that a consumer has for a while. */
export interface Claim {
  readonly partition: string;
  readonly task: string;
  rows: Runs;
  until: number;
  /** The number of the call that has made it. */
  readonly key?: number | undefined;
  /** The step for which it was drawn. */
  readonly step?: string | undefined;
  /** How many consumers share the rows, and which of them are done. */
  readonly ranks?: number | undefined;
  doneBy?: readonly number[] | undefined;
  /** Its ranks that have not fetched it. Undefined: nobody keeps track. */
  absent?: readonly number[] | undefined;
  /** If its lease expires, that counts as a `nack` with `spares`. */
  readonly spares?: boolean | undefined;
  /** Its consumer holds several claims at a time, so the end of its lease spares a single row too. */
  readonly hasOthers?: boolean | undefined;
  /**
   * It has rows that have failed before, and waits behind its consumer's other claims. The end of its lease costs no
   * attempt.
   */
  isAhead?: boolean | undefined;
}

/** Rows and bytes that a producer has reserved before it makes them. */
export interface Room {
  readonly partition: string;
  rows: number;
  bytes: number;
  readonly until: number;
}

/** The state of a catalog, which the modules of this folder share. */
export interface CatalogState {
  /**
   * A unique prefix for the names of blocks, which tells them from the blocks of another catalog with the same name.
   */
  born: string;
  /** The storage that all clients use. */
  storage: string;
  /** Its units, if they can change. */
  units: UnitList | undefined;
  /** The most copies that a client has asked for. */
  copies: number | undefined;
  mark: Mark | undefined;
  /** It may have had a client whose metas without columns have no count. */
  hasOldMetas: boolean;
  /** The pieces of a state that is being restored. */
  loading: readonly Uint8Array[];
  /** The next row of the partitions that were removed last. */
  readonly removed: Map<string, number>;
  now: number;
  /** The last complete checkpoint. */
  saved: { readonly name: string; readonly at: number } | undefined;
  /** The next number of a put, a claim or a room, and of a block. */
  nextId: number;
  nextBlock: number;
  readonly partitions: Map<string, Partition>;
  readonly puts: Map<number, Put>;
  readonly claims: Map<number, Claim>;
  readonly rooms: Map<number, Room>;
  readonly blocks: Blocks;
  /** Blocks that can be deleted, and when somebody else may try. */
  readonly garbage: Map<number, number>;
  /** Puts that ended without becoming visible, and claims whose lease ended. All others that are not there have succeeded. */
  readonly failed: Set<number>;
  /** The highest id that was evicted from `failed`. The outcomes of ids up to it are unknown. */
  forgotten: number;
  partition(name: string): Partition;
  /** Watches the deadline of a put, a claim or a room. */
  watch(id: number, until: number): void;
}
