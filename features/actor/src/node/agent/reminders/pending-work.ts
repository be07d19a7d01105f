// The future work of a durable actor (reminders, outbox, failures, expiry), and the format of its changes in the log.

import { entryKinds, packEntry } from '../journal/journal-entry.ts';
import type { Failed } from './failed.ts';
import { never } from './failed.ts';
import { Outbox } from './outbox.ts';

/** A message that an actor has asked to get later. */
export interface Reminder {
  readonly name: string;
  /** When it was to be delivered, in ms since the epoch. */
  readonly at: number;
  /** How often its delivery has begun. */
  readonly attempts: number;
  /** When the next delivery is due. */
  readonly dueAt: number;
  /** It recurs after this many ms. */
  readonly every?: number;
  /** The name that its handler gets, if a later reminder had taken that when an operator repeated it. */
  readonly formerName?: string;
  /** Packed. */
  readonly message: Uint8Array;
}

/** A reminder or a failure is added or removed, or the actor may have been used until that time. Null: its uses are no longer written. */
export type PendingWorkChange =
  Reminder | Failed | { readonly removed: string } | { readonly usedUntil: number | null };

/** A change as bytes: the length of its JSON as a `u16`, the JSON, and the message of a reminder. */
export function packChange(change: object): Uint8Array {
  const { message = new Uint8Array(0), ...head } = change as { readonly message?: Uint8Array };
  const json = Buffer.from(JSON.stringify(head));
  return Buffer.concat([Uint8Array.of(json.length >> 8, json.length & 255), json, message]);
}

/** Parses the bytes of `packChange`. Copies the message. */
export function readChange(from: Uint8Array): object & { readonly message: Uint8Array } {
  const bytes = Buffer.from(from.buffer, from.byteOffset, from.length);
  const end = 2 + bytes.readUInt16BE(0);
  return { ...(JSON.parse(bytes.toString('utf8', 2, end)) as object), message: Uint8Array.from(bytes.subarray(end)) };
}

export function entryOf(change: PendingWorkChange): Uint8Array {
  return packEntry(entryKinds.pendingWork, packChange(change));
}

/**
 * The entry that keeps a nameless reminder in the log while messages wait. It makes any code that copies the log put
 * the actor into the due index. Earlier builds, which cannot start such an actor, then neither expire it nor drop it
 * from the index.
 */
export function standInFor({ size }: Outbox): Uint8Array {
  return entryOf(size > 0 ? { name: '', at: 0, attempts: 0, dueAt: 0, message: new Uint8Array(0) } : { removed: '' });
}

const maxFailed = 10_000;
const maxFailedBytes = 16 * 1024 * 1024;

/**
 * A durable actor's future work, as recorded in its log: reminders, unsent and failed messages, and the last use, from
 * which its expiry counts.
 */
export class PendingWork {
  /** It outlives a deletion. */
  readonly outbox: Outbox = new Outbox();
  readonly reminders: Map<string, Reminder> = new Map();
  /** By `name`. The messages among them outlive a deletion. */
  readonly failed: Map<string, Failed> = new Map();
  #failedBytes = 0;
  /** No message has run later. Undefined: the kind had no expiry. */
  usedUntil: number | undefined;
  /** The size of the messages of all reminders. */
  bytes = 0;

  apply(change: PendingWorkChange): void {
    if ('usedUntil' in change) return void (this.usedUntil = change.usedUntil ?? undefined);
    const name = 'removed' in change ? change.removed : change.name;
    this.bytes -= this.reminders.get(name)?.message.length ?? 0;
    this.reminders.delete(name);
    this.#failedBytes -= this.failed.get(name)?.message.length ?? 0;
    this.failed.delete(name);
    if ('removed' in change || name === '') return;
    if ('failed' in change) {
      this.failed.set(name, change);
      this.#failedBytes += change.message.length;
    } else {
      this.reminders.set(name, change);
      this.bytes += change.message.length;
    }
  }

  /** Like reminders, failures are in the node's memory, and are written again with each snapshot. */
  get hasRoomForFailure(): boolean {
    return this.failed.size < maxFailed && this.#failedBytes < maxFailedBytes;
  }

  /** Whether messages that it has sent still wait, or have failed. */
  get hasSent(): boolean {
    return this.outbox.size > 0 || [...this.failed.values()].some(({ failed }) => 'to' in failed);
  }

  clear(): void {
    for (const { name, failed } of this.failed.values()) if (!('to' in failed)) this.apply({ removed: name });
    this.reminders.clear();
    [this.usedUntil, this.bytes] = [undefined, 0];
  }

  /** The changes that rebuild this object. */
  get changes(): PendingWorkChange[] {
    const { usedUntil } = this;
    return [...this.reminders.values(), ...this.failed.values(), ...(usedUntil === undefined ? [] : [{ usedUntil }])];
  }

  /** The reminder that is due first. Of equal ones, the one that was set first. */
  get first(): Reminder | undefined {
    let first: Reminder | undefined;
    for (const each of this.reminders.values()) if (first === undefined || each.dueAt < first.dueAt) first = each;
    return first;
  }

  /**
   * When a reminder or message is due or, without any, the actor expires. Infinity: never. An actor with failures does
   * not expire, and stays in the index.
   */
  nextAt(expireMs: number = Infinity): number {
    const dueAt = Math.min(this.first?.dueAt ?? Infinity, this.outbox.first?.dueAt ?? Infinity);
    if (dueAt < Infinity) return dueAt;
    return this.failed.size > 0 ? never : (this.usedUntil ?? Infinity) + expireMs;
  }
}
