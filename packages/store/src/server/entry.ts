import { StoreError } from '../errors.ts';
import type { Held } from '../objects/pieces.ts';

/** The content stored under an id. `pending`: a future. `spilled`: on disk, under that key of the spill's connector. */
export type Content =
  | { readonly is: 'bytes'; readonly bytes: Held }
  | { readonly is: 'spilled'; readonly key: string }
  | { readonly is: 'pending'; readonly waiters: Set<Waiter> }
  | { readonly is: 'rejected'; readonly reason: string };

/** Somebody who waits for a future: told once. */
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
  /** Bytes of the object; 0 where there are none. */
  size: number;
  owner: (Hold & { readonly token: string }) | undefined;
  /** By token; `unlent` until it is lent for the first time. */
  borrows: Map<string, Borrow>;
  /** The lease it was attached to. */
  lease: string | undefined;
  /** Its owner is gone: it goes when the last borrow ends. */
  doomed: boolean;
}

/** Borrows of one object. */
const maxBorrows = 4_096;

/** The borrows of all objects that were never lent: a map for each would weigh more than all the rest of an entry. Stays empty. */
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

/** Many may read or one may change. @throws StoreError `borrowed` or `full` */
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
