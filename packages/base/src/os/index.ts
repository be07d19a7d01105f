/* oxlint-disable no-restricted-globals, no-restricted-properties -- the one place that asks which system this is */
import { sockets as linuxSockets } from './linux/sockets.ts';
import { sockets as macosSockets } from './macos/sockets.ts';
import type { Sockets } from './sockets.ts';
import { sockets as windowsSockets } from './windows/sockets.ts';

export type { HeldName } from './sockets.ts';

/** The systems whose differences Muster knows. Other Unix systems get the ways of macOS. */
export type SystemName = 'linux' | 'macos' | 'windows';

const name: SystemName = process.platform === 'linux' ? 'linux' : process.platform === 'win32' ? 'windows' : 'macos';

/** What differs between operating systems. */
export const os: { readonly name: SystemName; readonly sockets: Sockets } = {
  name,
  sockets: { linux: linuxSockets, macos: macosSockets, windows: windowsSockets }[name],
};
