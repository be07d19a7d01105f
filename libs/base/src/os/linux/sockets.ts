import { listenAt, type Sockets } from '../sockets.ts';

/** Bytes of a unix socket's address. */
const pathLength = 108;

/** Node 20 fills the address with zeros, and newer versions do not; these would be two names. So they are always there. */
const filled = (name: string): string =>
  `\0${name}${'\0'.repeat(Math.max(0, pathLength - 1 - Buffer.byteLength(name)))}`;

/** Local sockets on Linux, in the abstract namespace: they need no file, and the kernel frees their names. */
export const sockets: Sockets = {
  pathOf: filled,
  listen: (server, name) => listenAt(server, filled(name)),
};
