import type { Held } from '../objects/pieces.ts';
import type { Terms } from './object-server-core.ts';

/*
 * Defines every call of an object server. Ids, leases and tokens are 128 random bits as 22 characters of base64url, created by
 * the client. Times are milliseconds from the moment when the server reads the call. Each call's comment ends with
 * the error codes that it can fail with.
 */

/** Stores an object, or sets the value of a future. `full`, `settled`; `evicted`: its lease has ended. */
export interface PutCall extends Terms {
  readonly op: 'put';
  readonly id: string;
  readonly bytes: Held;
}

/** Returns the bytes. `missing`, `evicted`, `pending`, `rejected`. */
export interface GetCall {
  readonly op: 'get';
  readonly id: string;
}

/** Returns the size, or nothing if there is no value. */
export interface StatCall {
  readonly op: 'stat';
  readonly id: string;
}

/** Removes an object without an owner. `not_owner`. */
export interface EvictCall {
  readonly op: 'evict';
  readonly id: string;
}

/**
 * Takes ownership of an object without an owner. With `ms`, it must be renewed within that time. `not_owner`,
 * `missing`, `evicted`.
 */
export interface OwnCall {
  readonly op: 'own';
  readonly id: string;
  readonly token: string;
  readonly ms?: number | undefined;
}

/**
 * An owner or borrower extends its hold to `ms` from now. Without `ms`, an owner holds the object forever, and a borrow
 * keeps its end. `not_owner`, `missing`, `evicted`.
 */
export interface RenewCall {
  readonly op: 'renew';
  readonly id: string;
  readonly token: string;
  readonly ms?: number | undefined;
}

/** Ends the ownership; the object stays. `not_owner`, `borrowed`, `missing`, `evicted`. */
export interface ReleaseCall {
  readonly op: 'release';
  readonly id: string;
  readonly token: string;
}

/** Removes an owned object. `not_owner`, `borrowed`. */
export interface DropCall {
  readonly op: 'drop';
  readonly id: string;
  readonly token: string;
}

/**
 * Transfers the ownership to the token `to` in one step; the old token becomes void. With `ms`, the new owner must
 * renew it within that time, otherwise the object is removed, so a lost reply leaves nothing behind. `not_owner`,
 * `borrowed`, `missing`, `evicted`.
 */
export interface MoveCall {
  readonly op: 'move';
  readonly id: string;
  readonly token: string;
  readonly to: string;
  readonly ms?: number | undefined;
}

/**
 * Lends the object for `ms` to several readers, or to one borrower that can change it. `not_owner`, `borrowed`, `full`,
 * `missing`, `evicted`.
 */
export interface BorrowCall {
  readonly op: 'borrow';
  readonly id: string;
  readonly token: string;
  readonly borrower: string;
  readonly mutable: boolean;
  readonly ms: number;
}

/** Ends a borrow, unless it has expired. */
export interface ReturnCall {
  readonly op: 'return';
  readonly id: string;
  readonly borrower: string;
}

/** Replaces the bytes, as the owner or a mutable borrower. `not_owner`, `borrowed`, `full`, `missing`, `evicted`. */
export interface UpdateCall {
  readonly op: 'update';
  readonly id: string;
  readonly token: string;
  readonly bytes: Held;
}

/** Copies an object. Errors like `get` and `put`. */
export interface CloneCall extends Terms {
  readonly op: 'clone';
  readonly id: string;
  readonly from: string;
}

/** Copies an object from another server. Errors like `get` there and `put` here. */
export interface CopyCall extends Terms {
  readonly op: 'copy';
  readonly id: string;
  /** The key of the object. */
  readonly from: string;
}

/** Creates a lease of `ms` for objects. `settled`, `full`. */
export interface LeaseCall {
  readonly op: 'lease';
  readonly lease: string;
  readonly ms: number;
}

/** Lets the lease end in `ms` from now. `evicted`: it has already ended. */
export interface ExtendCall {
  readonly op: 'extend';
  readonly lease: string;
  readonly ms: number;
}

/** The object will be removed with the lease, unless it has an owner then. `missing`, `evicted`. */
export interface AttachCall {
  readonly op: 'attach';
  readonly lease: string;
  readonly id: string;
}

/** Ends a lease, unless it has expired. */
export interface EndCall {
  readonly op: 'end';
  readonly lease: string;
}

/** Creates a future. Errors like `put`. */
export interface PromiseCall extends Terms {
  readonly op: 'promise';
  readonly id: string;
}

/** Rejects a future. `settled`, `missing`, `evicted`. */
export interface RejectCall {
  readonly op: 'reject';
  readonly id: string;
  /** The reason as text, at most 4 KiB. */
  readonly reason: string;
}

/** Waits until a future has its value, then returns nothing. `timeout` after `ms`, `rejected`, `missing`, `evicted`. */
export interface WaitCall {
  readonly op: 'wait';
  readonly id: string;
  readonly ms: number;
}

/** Keeps the server running for `ms` from now, even without its owner. 0: no longer. The longest request counts. */
export interface HoldCall {
  readonly op: 'hold';
  readonly holder: string;
  readonly ms: number;
}

/** Returns the server's properties as JSON: `{ address?, largest }`. */
export interface HelloCall {
  readonly op: 'hello';
}

/** Returns the server's statistics as JSON. */
export interface StatsCall {
  readonly op: 'stats';
}

/** Returns how the client finds the shared memory, as JSON (`MemoryOffer`), or nothing if there is none. */
export interface MemoryCall {
  readonly op: 'memory';
}

/** The client has opened the shared memory. From now on, both sides use it for large data. */
export interface ShareCall {
  readonly op: 'share';
}

export type ServerCall =
  | PutCall
  | GetCall
  | StatCall
  | EvictCall
  | OwnCall
  | RenewCall
  | ReleaseCall
  | DropCall
  | MoveCall
  | BorrowCall
  | ReturnCall
  | UpdateCall
  | CloneCall
  | CopyCall
  | LeaseCall
  | ExtendCall
  | AttachCall
  | EndCall
  | PromiseCall
  | RejectCall
  | WaitCall
  | HoldCall
  | HelloCall
  | StatsCall
  | MemoryCall
  | ShareCall;

/**
 * The result of a call: nothing, bytes (`get`, `hello`, `stats`, `memory`) or a size (`stat`). Clients get bytes as one
 * piece.
 */
export type ServerAnswer = Held | number | undefined;

/** The connection to one server. */
export interface ServerPort {
  /** The server's instance: 16 lower-case hexadecimal digits, new with each start. */
  readonly instance: string;
  /**
   * @throws StoreError the error of the call; `server_gone` if the server ends before it has answered; `closed`. After
   * an abort of `signal`, the call may or may not have had an effect.
   */
  ask(call: ServerCall, signal: AbortSignal): Promise<ServerAnswer>;
  close(): void;
}
