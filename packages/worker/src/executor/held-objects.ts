/** Objects that jobs own or have borrowed through their arguments. They are released when the job ends. */
export class HeldObjects {
  readonly #found: Disposable[] = [];
  readonly #byTask: Map<number, readonly Disposable[]> = new Map();

  /** An object was found while decoding. */
  readonly take = (held: Disposable): void => void this.#found.push(held);

  /** Decodes the arguments of a task. */
  of<T>(task: number, read: () => T): T {
    if (this.#found.length > 0) this.#found.length = 0;
    try {
      return read();
    } finally {
      if (this.#found.length > 0) this.#byTask.set(task, this.#found.splice(0));
    }
  }

  /** Releases the objects that the task has not passed on. */
  end(task: number): void {
    const held = this.#byTask.size === 0 ? undefined : this.#byTask.get(task);
    if (held === undefined) return;
    this.#byTask.delete(task);
    for (const one of held) one[Symbol.dispose]();
  }
}
