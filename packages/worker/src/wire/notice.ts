// Packs, limits and validates notices: the pings, progress values and log lines that a job sends while it runs.

import type { ValueCodec } from '@muster/rexi';
import { ClusterError, guard, valueLimits } from '@muster/rexi';
import { InvalidMessage } from './inbox.ts';

/** A job's report besides its rows and value: a ping, progress, and log lines. */
export interface Notice {
  /** Whether the job called `ctx.ping`. */
  readonly ping: boolean;
  /** Packed lines, oldest first. */
  readonly lines: readonly Uint8Array[];
  /** The latest packed progress. Empty: none. */
  readonly value: Uint8Array;
}

/** Maximum size of a packed progress: 2 MiB. A larger one is refused. */
export const maxProgressBytes: number = 2 * 1024 * 1024;

/** Maximum size of a packed log line: 64 KiB. A longer one is truncated. */
export const maxBytesPerLine: number = 64 * 1024;

/** Length of a truncated message in characters, each with at most three bytes. */
const truncatedLength = 16 * 1024;

/** Maximum number of waiting lines per job, and their size in bytes. Further ones are dropped and counted. */
export const maxLines = 256;
export const maxLineBytes: number = 256 * 1024;

/** The size of a notice for limits, including a fixed amount. */
export function sizeOf({ lines, value }: Notice): number {
  return lines.reduce((sum, line) => sum + line.length, 64 + value.length);
}

/** The line that replaces dropped ones. */
export function droppedLine(codec: ValueCodec, dropped: number): Uint8Array {
  const message = `${dropped} ${dropped === 1 ? 'line' : 'lines'} dropped`;
  return codec.pack({ message, fields: { dropped } }, 'log');
}

/**
 * Packs a progress value. Also returns the keys of its objects.
 * @throws ClusterError `not_serializable`; `limit` above `maxProgressBytes`.
 */
export function packProgress(
  codec: ValueCodec,
  value: unknown,
): { readonly packed: Uint8Array; readonly keys: readonly string[] } {
  const snapshot = codec.snapshot(value, 'progress');
  const packed = codec.packSnapshot(snapshot);
  if (packed.length <= maxProgressBytes) return { packed, keys: snapshot.refs };
  throw new ClusterError(
    'limit',
    `The progress has ${packed.length} bytes, but at most ${maxProgressBytes} are allowed; send rows, or put it in the store and send its reference.`,
    { detail: 'progress' },
  );
}

/**
 * Packs a log line. A line that is too long is truncated, because logging must never end a job. The field `clipped` is
 * its original size,
 * or true if it is too large to be packed and measured.
 */
export function packLine(codec: ValueCodec, message: string, fields?: Readonly<Record<string, unknown>>): Uint8Array {
  const truncate = (bytes: number | true): Uint8Array =>
    codec.pack({ message: `${message.slice(0, truncatedLength)}…`, fields: { clipped: bytes } }, 'log');
  if (message.length > maxBytesPerLine) return truncate(Buffer.byteLength(message));
  try {
    const packed = codec.pack(fields === undefined ? { message } : { message, fields }, 'log');
    return packed.length > maxBytesPerLine ? truncate(packed.length) : packed;
  } catch (error) {
    if (error instanceof ClusterError && /more than \d+ (?:items|bytes)/.test(error.message)) return truncate(true);
    throw error;
  }
}

/** Checks a notice of an executor before the node forwards it. @throws InvalidMessage; ProtocolError `badValue` */
export function checkNotice({ ping, lines, value }: Notice): void {
  // Nothing would be sent for it, so it would never be confirmed.
  if (!ping && lines.length === 0 && value.length === 0) throw new InvalidMessage('it sent a notice of nothing');
  if (value.length > maxProgressBytes || lines.some((line) => line.length > maxBytesPerLine)) {
    throw new InvalidMessage('it sent a notice larger than any');
  }
  for (const line of lines) guard(line, valueLimits);
  if (value.length > 0) guard(value, valueLimits);
}
