import { sockets as linuxSockets } from './linux/sockets.ts';
import { sockets as macosSockets } from './macos/sockets.ts';
import { name, type SystemName } from './name.ts';
import type { Sockets } from './sockets.ts';
import { sockets as windowsSockets } from './windows/sockets.ts';

export type { SystemName } from './name.ts';
export type { HeldName } from './sockets.ts';

/** What differs between operating systems. */
export const os: { readonly name: SystemName; readonly sockets: Sockets } = {
  name,
  sockets: { linux: linuxSockets, macos: macosSockets, windows: windowsSockets }[name],
};
