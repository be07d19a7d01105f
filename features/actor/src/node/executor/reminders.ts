// Validates the arguments of `ctx.remind`, `ctx.cancelReminder` and `ctx.send` in the executor, and packs them for the
// agent.

import { isDate } from 'node:util/types';
import { anything, checkOptions, isObject, shown, type Carrier } from '@muster/base';
import { ClusterError } from '@muster/rexi';
import type { Packer } from './storing-codec.ts';
import { packChange, readChange } from '../agent/reminders/pending-work.ts';

const [maxNameBytes, maxMessageBytes] = [512, 64 * 1024];
/** The largest distance from the epoch that a Date can have, in ms. */
const maxMs = 8.64e15;

/** Validates and packs a call of `ctx.remind` for the agent. @throws ClusterError `bad_options`, `not_serializable` */
export function packReminder(codec: Packer, name: string, when: unknown, value: unknown): Uint8Array {
  checkName(name);
  const times = isObject(when) && !isDate(when) ? recurrenceOf(when) : timeOf(when);
  return packChange({ name, message: packMessage(codec, value, 'a reminder'), ...times });
}

function recurrenceOf(when: object): object {
  const { every, first = every } = when as { readonly every?: unknown; readonly first?: unknown };
  if (!(typeof every === 'number' && every >= 1 && every <= 1e12)) {
    const text = `The time of a reminder must be a delay in milliseconds, a Date, or { every } with 1 ms or more; got ${shown(when)}.`;
    throw new ClusterError('bad_options', text);
  }
  checkOptions(when, { every: anything, first: anything }, { of: 'ctx.remind' });
  return { every, ...timeOf(first) };
}

function timeOf(when: unknown): object {
  const time = isDate(when) ? when.getTime() : when;
  if (typeof time !== 'number' || !(Math.abs(time) <= maxMs)) {
    const text = `The time of a reminder must be a delay in milliseconds or a valid Date; got ${shown(when)}.`;
    throw new ClusterError('bad_options', text);
  }
  // It would wait for half a century.
  if (!isDate(when) && time > 1e12) {
    const text = `The delay of a reminder looks like a point in time; got ${time}. Pass a Date for that.`;
    throw new ClusterError('bad_options', text);
  }
  return isDate(when) ? { at: time } : { ms: time };
}

/**
 * Shortens a reminder's delay. The agent counts it from when it gets the reminder, which may have been kept back for
 * `keptMs`.
 */
export function sooner(payload: Uint8Array, keptMs: number): Uint8Array {
  const request = readChange(payload) as { readonly ms?: number };
  return request.ms === undefined ? payload : packChange({ ...request, ms: request.ms - keptMs });
}

/** Validates and packs a call of `ctx.cancelReminder` for the agent. @throws ClusterError `bad_options` */
export function packCancellation(name: string): Uint8Array {
  checkName(name);
  return packChange({ name });
}

/** Validates and packs a call of `ctx.send` for the agent. @throws ClusterError `bad_options`, `not_serializable` */
export function packOutgoing(
  codec: Packer,
  to: unknown,
  handler: string,
  args: unknown,
  carrier?: Carrier,
): Uint8Array {
  const { kind, key } = Object(to) as { readonly kind: string; readonly key: string };
  for (const [what, name] of Object.entries({ kind, key, handler }))
    checkName(name, `The ${what} in ctx.send({ kind, key }, handler, args)`);
  if (/[./]/.test(kind) || handler.startsWith('$')) {
    const text = `ctx.send needs the names of an exported actor and of its handler; got ${shown(kind)} and ${shown(handler)}.`;
    throw new ClusterError('bad_options', text);
  }
  return packChange({ to: `${kind}/${key}`, handler, carrier, message: packMessage(codec, args, 'ctx.send') });
}

function packMessage(codec: Packer, value: unknown, of: string): Uint8Array {
  const message = codec.pack(value, 'message');
  if (message.length > maxMessageBytes) {
    const text = `The message of ${of} may have at most ${maxMessageBytes} bytes; got ${message.length}. Keep large data in the state.`;
    throw new ClusterError('not_serializable', text, { detail: 'message' });
  }
  return message;
}

function checkName(name: string, what: string = 'The name of a reminder'): void {
  if (typeof name === 'string' && name !== '' && Buffer.byteLength(name) <= maxNameBytes) return;
  const text = `${what} must be a string of 1 to ${maxNameBytes} bytes; got ${shown(name)}.`;
  throw new ClusterError('bad_options', text);
}
