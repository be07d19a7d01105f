/* oxlint-disable no-restricted-globals -- a thin shell around the system */
// The interface for named local sockets that each operating system implements, and the helpers that they share.
import type { Server } from 'node:net';

/** A name at which a server listens. */
export interface HeldName {
  /** Closes the server, and gives the name up. Connections stay; on Windows the name is free once they have ended. May be called twice. */
  close(): void;
}

/**
 * Sockets that have a name on this machine. Names that differ in any way are different sockets. A name proves nothing about the other
 * end: on Linux and Windows any user can take a free one, so both ends have to show a secret.
 */
export interface Sockets {
  /** The path at which to connect to the owner of a name. Without an owner, that gives ECONNREFUSED or ENOENT. */
  pathOf(name: string): string;
  /**
   * Makes the server the one owner of the name, until it gives the name up or its process ends in any way. Of several that ask at once,
   * one gets it.
   * @throws an error with the code EADDRINUSE if the name has an owner
   */
  listen(server: Server, name: string): Promise<HeldName>;
}

export function listenAt(server: Server, path: string): Promise<HeldName> {
  return new Promise((resolve, reject) => {
    // Otherwise the workers of `node:cluster` would share the name, and each would take itself for its owner.
    server.once('error', reject).listen({ path, exclusive: true }, () => {
      server.off('error', reject);
      resolve({ close: () => void server.close() });
    });
  });
}

/** A short name that stays distinct where case is ignored. */
export function digestOf(name: string): string {
  return process.getBuiltinModule('node:crypto').createHash('sha256').update(name).digest('hex').slice(0, 32);
}
