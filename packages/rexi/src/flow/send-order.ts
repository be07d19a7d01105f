/** Keeps messages to actors in the order of their calls, although some wait for their blobs to be read. */
export class SendOrder {
  #last: Promise<unknown> | undefined;

  /** Resolves when the messages so far are on their way. Undefined: they are. */
  get pending(): Promise<unknown> | undefined {
    return this.#last;
  }

  /** Returns what the next message must wait for, if anything. `reading`: its own blobs. */
  after(reading: Promise<void> | undefined): Promise<void> | undefined {
    if (this.#last === undefined && reading === undefined) return undefined;
    const turn = Promise.allSettled([this.#last, reading]).then(() => reading);
    // The caller continues in a reaction to `turn`, and is on its way before the next one continues.
    const last = Promise.allSettled([turn]).then(() => {
      if (this.#last === last) this.#last = undefined;
    });
    this.#last = last;
    return turn;
  }
}
