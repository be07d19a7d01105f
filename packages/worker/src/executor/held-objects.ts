import { asNoJob } from './job-contexts.ts';

interface Held {
  disposed(): Promise<void>;
  refused(): Promise<void>;
}

/** Objects that jobs own or have borrowed through their arguments. They are released when the job ends. */
export class HeldObjects {
  readonly #found: Held[] = [];
  readonly #byTask: Map<number, readonly Held[]> = new Map();
  #releases = 0;

  /** Whether a server has not answered a release yet. That work is no leftover: without it, the owner would wait for the lease. */
  get isReleasing(): boolean {
    return this.#releases > 0;
  }

  /** An object was found while decoding. */
  readonly take = (held: Held): void => void this.#found.push(held);

  /** Decodes the arguments of a task. */
  of<T>(task: number, read: () => T): T {
    if (this.#found.length > 0) this.#found.length = 0;
    try {
      return read();
    } finally {
      if (this.#found.length > 0) this.#byTask.set(task, this.#found.splice(0));
    }
  }

  /** Releases the objects that the task has not passed on. `refused`: its code has not run, so its caller keeps what it owned. */
  end(task: number, how: keyof Held = 'disposed'): void {
    const held = this.#byTask.size === 0 ? undefined : this.#byTask.get(task);
    if (held === undefined) return;
    this.#byTask.delete(task);
    this.#releases += held.length;
    for (const one of held) void asNoJob(() => one[how]().finally(() => (this.#releases -= 1)));
  }
}
