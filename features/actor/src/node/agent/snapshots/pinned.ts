// Gives actors that are pinned to a node their own snapshots in a shared store.

import type { Snapshot, Snapshots } from './snapshots.ts';
import { digestOf } from './snapshots.ts';

/** The name under which a shared store has the snapshot of an actor that is pinned to a node. No actor has such a name. */
export function pinnedName(id: string, node: string): string {
  return JSON.stringify([id, node]);
}

/**
 * Wraps a shared store, so that actors of the same name that are pinned to different nodes have separate snapshots.
 * Earlier releases stored them under the plain name.
 */
export function withPins(snapshots: Snapshots, node: string): Snapshots {
  const pinned = (name: string): Snapshot => {
    const own = snapshots.of(pinnedName(digestOf(name), node));
    const former = snapshots.of(name);
    return {
      read: async () => (await own.read()) ?? former.read(),
      async write(bytes) {
        // Otherwise the former snapshot would count again.
        if (bytes === undefined) await former.write(undefined);
        await own.write(bytes);
      },
    };
  };
  return {
    of: (name, pin) => (pin === 'named' ? pinned(name) : snapshots.of(name, pin)),
    close: () => snapshots.close(),
    separatesPins: true,
    ...(snapshots.copies && { copies: snapshots.copies }),
  };
}
