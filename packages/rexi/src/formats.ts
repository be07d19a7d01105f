import { ClusterError, isInteger } from '@muster/base';

/**
 * Older builds may have to read stored data. So a new generation of formats is only written after the operator has
 * confirmed that all processes can read it: `MUSTER_FORMATS=2` enables the second one, and so on. Each build reads all
 * generations that it knows. docs/reference/formats.md lists the formats.
 *
 * To add a generation, raise this number. Its writers check `formatsWritten() >= 2`.
 */
export const newestFormats = 2;

let allowed: number | undefined;

/**
 * The newest generation of formats that this process may write. 1: the formats of the first release.
 * @throws ClusterError `bad_options` for a setting that this build does not support
 */
export function formatsWritten(): number {
  // oxlint-disable-next-line no-restricted-globals -- one setting for nodes, services and object servers
  return (allowed ??= formatsOf(process.env['MUSTER_FORMATS'], newestFormats));
}

export function formatsOf(said: string = '1', newest: number): number {
  const formats = Number(said);
  if (isInteger(formats, 1, newest)) return formats;
  const text = `MUSTER_FORMATS must be a whole number from 1 to ${newest}, the newest formats that this build writes; got "${said}".`;
  throw new ClusterError('bad_options', text, { detail: 'MUSTER_FORMATS' });
}

/** `c1 'M' 'S' version`. No packed value starts with the byte c1. */
const magic = [0xc1, 0x4d, 0x53] as const;

/**
 * Reads the version from the 8-byte header of stored data. 0: there is no header. Its last two bytes are always 0, so
 * that user data is hardly ever mistaken for a header.
 */
export function storedVersion(bytes: Uint8Array): number {
  const isHeader =
    bytes.length >= 8 && magic.every((byte, at) => bytes[at] === byte) && bytes[6] === 0 && bytes[7] === 0;
  return isHeader ? (bytes[3] ?? 0) : 0;
}
