import { createHook } from 'node:async_hooks';
import { currentHolder } from '../job-contexts.ts';
import type { Follower } from './resource-owners.ts';

/** The handles of `fs.watch` and `fs.watchFile`: their names in async hooks, and among the open resources. */
const kinds: ReadonlyMap<string, string> = new Map([
  ['FSEVENTWRAP', 'FSEventWrap'],
  ['STATWATCHER', 'StatWatcher'],
]);

/**
 * Tracks the file watchers that jobs start while a value of `ctx.local` is loaded. By their number alone they would
 * pass for the value's own. The hook slows promises down, so it is only on during loads.
 */
export class Watchers {
  readonly #open: Map<{ hasRef(): boolean | undefined }, string> = new Map();
  readonly #hook: ReturnType<typeof createHook>;
  #loads = 0;

  constructor(follower: Pick<Follower, 'add'>) {
    this.#hook = createHook({
      init: (_id, type, _trigger, resource) => {
        const kind = kinds.get(type);
        const holder = kind === undefined ? undefined : currentHolder();
        if (kind === undefined || holder === undefined || holder.isKept === true) return;
        const handle = resource as { hasRef(): boolean | undefined };
        this.#open.set(handle, kind);
        follower.add({ holder, what: 'a watcher of files', isOpen: () => handle.hasRef() === true });
      },
    });
  }

  /** The kind of each watcher that is still open. */
  get open(): string[] {
    for (const handle of this.#open.keys()) if (handle.hasRef() !== true) this.#open.delete(handle);
    return [...this.#open.values()];
  }

  async during<T>(load: () => Promise<T>): Promise<T> {
    if ((this.#loads += 1) === 1) this.#hook.enable();
    try {
      return await load();
    } finally {
      if ((this.#loads -= 1) === 0) this.#hook.disable();
    }
  }
}
