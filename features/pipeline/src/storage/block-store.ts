// `BlockStore`, the interface that every storage of a pipeline implements, and the types of its calls.
import { systemEntropy } from '@muster/base';
import type { CallOptions, Reply } from '@muster/store';

/** Returns a random prefix for object names, unique to one catalog or checkpoint. */
export const newPrefix = (): string => Buffer.from(systemEntropy.bytes(9)).toString('base64url').replaceAll('_', '-');

/** A block to be stored, with its name. */
export interface NamedBlock {
  /** Up to 100 letters, digits, dots and dashes. */
  readonly name: string;
  readonly bytes: Uint8Array;
  /** Other bytes may have this name. No reader may get them after this write has succeeded. */
  readonly replaces?: boolean | undefined;
}

/** A block by its name, and by the note that the storage made when it was written. */
export interface BlockName {
  readonly name: string;
  readonly note?: string | undefined;
}

/** The catalog's part in a move of blocks. */
export interface Settling {
  /** Whether the units are still those of the catalog. */
  readonly isCurrent?: () => Promise<boolean>;
  /** The most copies that any client has asked for. */
  readonly copies?: number | undefined;
  /** Called with the index of each block that no unit has. */
  readonly lacks?: (at: number) => void;
}

/** One unit's copy of a block. */
export interface UnitCopy {
  readonly reply: Reply<Uint8Array | undefined>;
  /** A write that replaces the object needs this unit. */
  readonly isKeeper: boolean;
}

/**
 * The interface of a pipeline's storage: it keeps bytes by their name. Everything else is the same for all storages. Each call has a
 * reply for each item, in order, and a failed item harms no other one.
 */
export interface BlockStore {
  /** A reply may have a note, by which the block is found again. The catalog keeps it. */
  putMany(blocks: readonly NamedBlock[], options?: CallOptions): Promise<Reply<string | undefined>[]>;
  /** Undefined: there is no such block. */
  getMany(blocks: readonly BlockName[], options?: CallOptions): Promise<Reply<Uint8Array | undefined>[]>;
  /** A missing block is no error. */
  deleteMany(blocks: readonly BlockName[], options?: CallOptions): Promise<Reply<void>[]>;
  /** The units between which blocks are spread, if they can change while clients run. The catalog has the newest list. */
  readonly units?: readonly string[] | undefined;
  /** Spreads blocks over these units from now on. Some may still be on `former` ones. @throws ClusterError `bad_options` */
  spreadOver?(units: readonly string[], former: readonly string[]): void;
  /**
   * Brings blocks to where they belong after the storage has changed. Returns how many were moved, and fails if some could not be. Absent: none ever is.
   */
  settle?(blocks: readonly BlockName[], settling?: Settling): Promise<number>;
  /** Asks each unit, since one that was away or left out may have bytes that were replaced. Absent: there is only one place. */
  copiesOf?(name: string): Promise<UnitCopy[]>;
  /** Deletes nothing. May be called twice. */
  close(): Promise<void>;
}
