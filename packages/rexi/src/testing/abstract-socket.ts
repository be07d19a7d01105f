import { os } from '@muster/base/os';

/** What `connect` needs to reach the owner of a name of this machine. */
export function abstractSocket(name: string): { readonly path: string } {
  return { path: os.sockets.pathOf(name) };
}
