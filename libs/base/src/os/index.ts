// The entry `os`: picks the file and socket operations of the current operating system.
import type { Files } from './files.ts';
import { files as linuxFiles } from './linux/files.ts';
import { sockets as linuxSockets } from './linux/sockets.ts';
import { files as macosFiles } from './macos/files.ts';
import { sockets as macosSockets } from './macos/sockets.ts';
import { name, type SystemName } from './name.ts';
import type { Sockets } from './sockets.ts';
import { files as windowsFiles } from './windows/files.ts';
import { sockets as windowsSockets } from './windows/sockets.ts';

export { flushHandle } from './files.ts';
export * from './given-files.ts';
export { livenessOf, machineMark, startMarkOf } from './liveness.ts';
export type { SystemName } from './name.ts';
export type { HeldName } from './sockets.ts';

/** The file and socket operations of the current operating system. */
export const os: { readonly name: SystemName; readonly files: Files; readonly sockets: Sockets } = {
  name,
  files: { linux: linuxFiles, macos: macosFiles, windows: windowsFiles }[name],
  sockets: { linux: linuxSockets, macos: macosSockets, windows: windowsSockets }[name],
};
