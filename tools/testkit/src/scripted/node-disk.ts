import type { Log, LogStore } from '@muster/log';
import { memoryLogs } from '@muster/log';
import type { StoreMemory } from '@muster/actor/node';
import { overriding } from './fragile-logs.ts';

/**
 * Fakes the disk of a node in tests of durable actors. It keeps, across restarts, the node's logs and which store it
 * used.
 */
export class NodeDisk {
  /** Replace it, and the node's next process finds another store. */
  logs: LogStore = NodeDisk.emptyLogs();
  /** The store that it has had before, if that is still there. */
  earlier: LogStore | undefined;
  readonly memory: StoreMemory = {
    read: async () => this.#used,
    write: async (store) => void (this.#used = store),
    earlier: async () => this.earlier,
    isUnused: () => false,
  };
  #used: string | undefined;

  /** Logs in memory that know their names, and outlive a node that closes them. */
  static emptyLogs(): LogStore {
    const real = memoryLogs();
    const names = new Set<string>();
    const open = (name: string): Log => {
      const log = real.open(name);
      const append: Log['append'] = (values, options) => (names.add(name), log.append(values, options));
      const fence: Log['fence'] = () => {
        const own = log.fence?.();
        const removeAt = async (position: number): Promise<void> => {
          await own?.removeAt(position);
          if ((await real.list?.(name))?.includes(name) === false) names.delete(name);
        };
        return own && overriding(own, { removeAt });
      };
      return overriding(log, { append, fence });
    };
    const remove = (name: string): Promise<void> => (names.delete(name), real.remove(name));
    return overriding(real, { reach: 'machine', open, remove, names: () => [...names], close: async () => undefined });
  }
}
