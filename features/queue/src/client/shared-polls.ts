// Lets the callers of `queue.result` that begin to wait together share their messages.
import type { FinishedAnswer, PackedInfo } from '../protocol.ts';
import type { Link } from './link.ts';

interface Wait {
  readonly id: string;
  resolve(info: PackedInfo | undefined): void;
  reject(error: unknown): void;
}

/**
 * Asks for several jobs in one message, which the queue answers when the first of them has finished. Jobs that were added together
 * tend to finish together, so few further messages follow.
 */
export class SharedPolls {
  readonly #link: Link;
  readonly #gathered: Wait[] = [];

  constructor(link: Link) {
    this.#link = link;
  }

  /** Undefined: the caller must ask by itself, since the job takes long or may be in the inbox, or since the queue is of 0.6. */
  finished(id: string): Promise<PackedInfo | undefined> {
    return new Promise((resolve, reject) => {
      if (this.#gathered.push({ id, resolve, reject }) === 1)
        queueMicrotask(() => void this.#poll(this.#gathered.splice(0)));
    });
  }

  async #poll(waits: readonly Wait[]): Promise<void> {
    const ids = waits.map(({ id }) => id);
    const question = { op: 'finished', ids, ms: this.#link.timeout / 2 } as const;
    try {
      const found = (await this.#link.send('ask', question, ids.length > 1 ? {} : { id: ids[0] })) as FinishedAnswer;
      const isAnyOver = found.some((info) => info !== 'open');
      const open: Wait[] = [];
      for (const [at, wait] of waits.entries()) {
        const info = found[at] ?? 'open';
        if (info === 'open' && isAnyOver) open.push(wait);
        else wait.resolve(typeof info === 'object' ? info : undefined);
      }
      if (open.length > 0) void this.#poll(open);
    } catch (error) {
      for (const wait of waits) wait.reject(error);
    }
  }
}
