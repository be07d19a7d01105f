// The record that an object server keeps for each object, and the rules for owning, borrowing and changing it.

import { StoreError } from '../errors.ts';
import type { Held } from '../objects/pieces.ts';

/** The content stored under an id. `pending`: a future. `spilled`: on disk, under that key of the spill's connector. */
export type Content =
  | { readonly is: 'bytes'; readonly bytes: Held }
  | { readonly is: 'spilled'; readonly key: string }
  | { readonly is: 'pending'; readonly waiters: Set<Waiter> }
  | { readonly is: 'rejected'; readonly reason: string };

/** The callback of a client that waits for a future. It is called once. */
export type Waiter = (settled: Settled) => void;
export type Settled = { readonly ok: true } | { readonly ok: false; readonly error: StoreError };

/** A hold on an object, and when it expires, in milliseconds of the server's clock. Undefined: it lasts until it is released. */
export interface Hold {
  until: number | undefined;
}

export interface Borrow extends Hold {
  readonly mutable: boolean;
}

export interface KeptObject {
  readonly id: string;
  content: Content;
  /** The size of the object in bytes. 0 for a future without a value. */
  size: number;
  owner: (Hold & { readonly token: string }) | undefined;
  /** By token; `unlent` until it is lent for the first time. */
  borrows: Map<string, Borrow>;
  /** The lease it was attached to. */
  lease: string | undefined;
  /** Its ownership has expired, so it is removed when the last borrow ends. */
  doomed: boolean;
}

/** Maximum number of borrows of one object. */
const maxBorrows = 4_096;

/**
 * An always empty map, shared by all objects that were never lent: a map for each would double an entry's memory or
 * more.
 */
export const unlent: Map<string, Borrow> = new Map();

/** @throws StoreError `not_owner` */
export function checkOwner(entry: KeptObject, token: string | undefined): void {
  if (entry.owner?.token === token) return;
  const detail = entry.owner ? 'another one owns it' : 'nobody owns it';
  throw new StoreError('not_owner', { detail });
}

/** @throws StoreError `borrowed` */
export function checkUnborrowed(entry: KeptObject): void {
  if (entry.borrows.size === 0) return;
  const isMutable = [...entry.borrows.values()].some(({ mutable }) => mutable);
  throw new StoreError('borrowed', { detail: isMutable ? 'one has it to change it' : `${entry.borrows.size} read it` });
}

/** Adds a borrow: an object has many readers, or one mutable borrower. @throws StoreError `borrowed` or `full` */
export function lend(entry: KeptObject, token: string, borrow: Borrow): void {
  const isChanged = [...entry.borrows.values()].some(({ mutable }) => mutable);
  if (borrow.mutable || isChanged) checkUnborrowed(entry);
  if (entry.borrows.size >= maxBorrows) {
    throw new StoreError('full', { detail: `an object is lent ${maxBorrows} times at most` });
  }
  if (entry.borrows === unlent) entry.borrows = new Map();
  entry.borrows.set(token, borrow);
}

/**
 * Checks that the caller may change an object: it must be the owner, or have borrowed the object for changes.
 * @throws StoreError `not_owner` or `borrowed`
 */
export function checkMayChange(entry: KeptObject, token: string): void {
  if (entry.borrows.get(token)?.mutable) return;
  checkOwner(entry, token);
  checkUnborrowed(entry);
}
