// The record that a durable actor keeps of a failed reminder or sent message, until an operator repeats or discards it.

import type { Carrier } from '@muster/base';
import type { FailedMessage } from '@muster/rexi';

/** The last time that a Date can have. */
export const never = 8.64e15;

/** The thing that failed: a reminder of the actor, or a message that it has sent. */
type Subject =
  | { readonly reminder: string }
  | { readonly to: string; readonly handler: string; readonly carrier?: Carrier | undefined };

/**
 * A reminder or message whose handler has saved changes, and has not returned. It is stored as a reminder that is never due, which release
 * 0.6 therefore keeps, and does not run.
 */
export interface Failed {
  readonly name: string;
  /** When it was due or has failed, in ms since the epoch. */
  readonly at: number;
  readonly attempts: number;
  readonly dueAt: typeof never;
  /** Packed. */
  readonly message: Uint8Array;
  /** Without `why`, its handler still runs, or was interrupted. */
  readonly failed: Subject & { readonly number: number; readonly why?: string };
}

export function failedOf(failed: Failed['failed'], at: number, message: Uint8Array): Failed {
  return { name: failedName(failed.number), at, attempts: 0, dueAt: never, message, failed };
}

export function failedName(number: number): string {
  return `$failed ${number}`;
}

export function isFailedName(name: string): boolean {
  return /^\$failed \d+$/.test(name);
}

/** The facts for operators, without the message's data. Empty: its handler may still run. */
export function factsOf({ at, failed }: Failed): Omit<FailedMessage, 'kind' | 'key'>[] {
  const { number, why } = failed;
  const subject = 'to' in failed ? { to: failed.to, handler: failed.handler } : { reminder: failed.reminder };
  return why === undefined ? [] : [{ number, ...subject, at, why }];
}
