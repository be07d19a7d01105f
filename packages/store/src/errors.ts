// `StoreError`, the error of all store operations, with its codes and their messages.

import { explained, hideRetryable, MusterError } from '@muster/base';

/** How a store operation can fail: a closed list. `says` is what happened, `todo` what to do about it. */
export const storeCodes = {
  missing: {
    says: 'there is no object under this key',
    todo: 'Store it again; if it was stored, it was dropped long ago.',
  },
  evicted: {
    says: 'the object was dropped, or its job or session has ended',
    todo: 'Read it before that, or return its reference from the job, so that it lives as long as the session.',
  },
  lost: {
    says: 'the node or server that keeps the objects is gone, was restarted or cannot be reached',
    todo: 'Check that it runs. If it was restarted, create the object again.',
  },
  full: { says: 'there is no room for the object', todo: 'Drop objects that nobody needs, or raise the limit.' },
  closed: { says: 'the store is closed', todo: 'Use an open store or cluster handle.' },
  timeout: { says: 'no answer came in time', todo: 'Try again, or allow more time.' },
  cancelled: { says: 'the caller cancelled', todo: 'Nothing: this was asked for.' },
  bad_key: {
    says: 'this is not the key of an object',
    todo: 'Use keys unchanged, as the store returned them.',
  },
  corrupt: {
    says: 'the stored bytes are damaged',
    todo: 'Create the object again, and check the disk or server. If nothing else can have damaged it, report this.',
  },
  newer_format: {
    says: 'a later version of Muster has written the object, in a format that this one does not know',
    todo: 'Upgrade this process, or read the object where the later version runs.',
  },
  foreign: {
    says: 'the object belongs to another session',
    todo: 'Only its own session can drop it; everybody may read it.',
  },
  not_resolved: {
    says: 'a lazy value was used before it was fetched',
    todo: 'Call `await resolve(value)` first, or run the job in a process of its own (isolation: exclusive).',
  },
  not_lazy: {
    says: 'this value cannot be lazy',
    todo: "Only objects can. Use get(), or args: 'values'.",
  },
  taken: {
    says: 'this process already has a store of this name',
    todo: 'Use another name, get that store with findStore(), or set `replace`.',
  },
  server_gone: {
    says: 'the object server that held the object has ended',
    todo: 'Create the object again: a new server has none of the old ones.',
  },
  not_owner: {
    says: 'the caller does not own the object',
    todo: 'Only its owner can drop, lend, move or change it. Ownership ends when the object is moved, dropped or not renewed in time.',
  },
  borrowed: { says: 'the object is borrowed', todo: 'Wait until all borrows are given back or have expired.' },
  settled: { says: 'the object exists already', todo: 'Settle each future once.' },
  pending: { says: 'the object is still to come', todo: 'Wait for it, or ask again later.' },
  rejected: {
    says: 'the object will never come: the future was rejected',
    todo: 'Run again what should have created it.',
  },
} as const;

/** The `code` of a `StoreError`. */
export type StoreErrorCode = keyof typeof storeCodes;

const retryable: ReadonlySet<StoreErrorCode> = new Set(['lost', 'full', 'timeout', 'borrowed', 'pending']);

/** The context of a store error, if known. */
export interface StoreErrorContext {
  readonly key?: string | undefined;
  /** The name of the store, or of the node that holds the object. */
  readonly store?: string | undefined;
  /** The exact finding, in a few words. */
  readonly detail?: string | undefined;
  readonly cause?: unknown;
}

/** Every failure of a store. */
export class StoreError extends MusterError<StoreErrorCode> {
  override readonly name: string = 'StoreError';
  readonly key: string | undefined;
  readonly store: string | undefined;
  readonly detail: string | undefined;

  constructor(code: StoreErrorCode, context: StoreErrorContext = {}) {
    super(code, sentence(code, context), context);
    hideRetryable(this, retryable.has(code));
    this.key = context.key;
    this.store = context.store;
    this.detail = context.detail;
  }
}

/** Whether a code from another process is in the list. */
export function isStoreErrorCode(code: string): code is StoreErrorCode {
  return Object.hasOwn(storeCodes, code);
}

/** The `detail` of `corrupt` where Muster itself is the cause, and not the storage. */
export const lostNames = 'an earlier build of Muster wrote them without the names of some fields';

/**
 * The `detail` of `lost` in a service with several copies. Their nodes have the same names, so a key does not tell the
 * two causes apart.
 */
const ofAnotherCopy = 'another copy of this service has made the object, or a node that has ended';
const todoWithCopies =
  'A key is valid only in the copy that made it. Send the request to that copy, or keep the value in a store that all copies share.';

/** For a service with several copies: throws the error again, and names the likely cause if the object is `lost`. */
export function blameAnotherCopy(cause: unknown): never {
  if (!(cause instanceof StoreError && cause.code === 'lost')) throw cause;
  throw new StoreError('lost', { key: cause.key, store: cause.store, detail: ofAnotherCopy, cause });
}

function sentence(code: StoreErrorCode, { key, store, detail }: StoreErrorContext): string {
  const about = [key && `key ${printable(key)}`, store && `store ${printable(store)}`];
  if (detail === ofAnotherCopy) return explained({ says: detail, todo: todoWithCopies }, undefined, about);
  const { says } = storeCodes[code];
  const todo =
    detail === lostNames ? 'Upgrade every process that writes, and create the object again.' : storeCodes[code].todo;
  return explained({ says, todo }, detail, about);
}

/** A refused key may hold anything: what reaches a log is short and has no control characters. */
function printable(text: string): string {
  return JSON.stringify(text.length > 160 ? `${text.slice(0, 160)}…` : text).slice(1, -1);
}
