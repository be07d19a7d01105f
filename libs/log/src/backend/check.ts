// Validates the arguments of the methods of logs and log stores.
import { anObject, aSwitch, badOptions, checkOptions, isInteger, shown } from '@muster/base';
import type { AppendOptions, ReadOptions } from '../log.ts';

/** Bytes of a log's name: more than the name of any actor has. */
const maxNameBytes = 700;

const position = { holds: isInteger, is: 'a position: a whole number, 0 or more' };

/** Validates the name of a log. @throws ClusterError `bad_options` */
export function checkName(name: string): void {
  if (typeof name !== 'string' || name === '')
    throw badOptions(`The name of a log must be a text; got ${shown(name)}.`);
  const bytes = Buffer.byteLength(name);
  if (bytes > maxNameBytes)
    throw badOptions(`The name of a log must have at most ${maxNameBytes} bytes; got ${bytes}.`);
}

/** @throws ClusterError `bad_options` */
export function checkPrefix(prefix: string): void {
  if (typeof prefix !== 'string')
    throw badOptions(`list takes the beginning of the names as a text; got ${shown(prefix)}.`);
}

/** @throws ClusterError `bad_options` */
export function checkAppend(values: readonly Uint8Array[], options: AppendOptions): void {
  checkOptions(options, { after: position }, { of: 'append' });
  if (!Array.isArray(values) || values.length === 0)
    throw badOptions(
      `append takes a list of one or more values; got ${Array.isArray(values) ? 'none' : shown(values)}.`,
    );
  const wrong = values.findIndex((value) => !(value instanceof Uint8Array));
  if (wrong >= 0) throw badOptions(`append takes values that are bytes (Uint8Array); got ${shown(values[wrong])}.`);
}

/** @throws ClusterError `bad_options` */
export function checkRead(options: ReadOptions): void {
  checkOptions(options, { after: position, signal: aSignal }, { of: 'read' });
}

/** @throws ClusterError `bad_options` */
export function checkFollow(options: ReadOptions & { readonly keepAlive?: boolean | undefined }): void {
  checkOptions(options, { after: position, signal: aSignal, keepAlive: aSwitch }, { of: 'follow' });
}

/** @throws ClusterError `bad_options` */
export function checkPosition(name: string, value: number): void {
  if (!isInteger(value)) throw badOptions(`${name} must be ${position.is}; got ${shown(value)}.`);
}

const aSignal = { holds: isSignal, is: 'an AbortSignal' };

function isSignal(value: unknown): boolean {
  return anObject.holds(value) && typeof (value as AbortSignal).aborted === 'boolean';
}
