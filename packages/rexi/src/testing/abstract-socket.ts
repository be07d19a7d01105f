import { os } from '@muster/base/os';

/** Returns the path that `connect` needs to reach a unix socket of this machine by its name. */
export function abstractSocket(name: string): { readonly path: string } {
  return { path: os.sockets.pathOf(name) };
}
