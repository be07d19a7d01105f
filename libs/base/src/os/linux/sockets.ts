import { listenAt, type Sockets } from '../sockets.ts';

/** Bytes of a unix socket's address. */
const pathLength = 108;

/** Pads an abstract name with zeros. Node 20 does that and newer versions do not, which would give two names. */
const padded = (name: string): string =>
  `\0${name}${'\0'.repeat(Math.max(0, pathLength - 1 - Buffer.byteLength(name)))}`;

/** Local sockets on Linux, in the abstract namespace: they need no file, and the kernel frees their names. */
export const sockets: Sockets = {
  pathOf: padded,
  listen: (server, name) => listenAt(server, padded(name)),
};
