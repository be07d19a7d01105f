// Reads the input of `cluster.map` from any iterable, stream or emitter, and closes it when the map ends.
import { ClusterError, shown } from '@muster/base';
import { types } from 'node:util';

type Step = IteratorResult<unknown>;

/** The optional members of a source, besides its iterator. */
interface Source extends Partial<Iterable<unknown>>, Partial<AsyncIterable<unknown>> {
  /** A stream of Node. */
  readonly destroy?: (error?: unknown) => void;
  readonly pipe?: unknown;
  /** An event emitter. */
  readonly on?: (event: string, listener: (value: unknown) => void) => void;
  /** `readline`. Only the stream of a file has `autoClose`. */
  readonly input?: Source & { readonly autoClose?: boolean };
  readonly close?: () => void;
  /** A stream of the web. */
  readonly getReader?: () => ReadableStreamDefaultReader<unknown>;
}

const nothing = (): void => undefined;

/** Reads the items of a map like `for await`, but without a promise for an item that is ready. */
export class Items {
  readonly #source: Source;
  #iterator: Iterator<unknown> | AsyncIterator<unknown> | undefined;
  #state: 'idle' | 'waiting' | 'over' = 'idle';

  /** @throws ClusterError `bad_options` */
  constructor(job: string, items: unknown) {
    const source = (this.#source = Object(items) as Source);
    if (typeof items === 'string' || typeof (source[Symbol.asyncIterator] ?? source[Symbol.iterator]) !== 'function') {
      const text = `The items of map must be a list, a stream or another iterable object; got ${shown(items)}.`;
      throw new ClusterError('bad_options', text, { job });
    }
    if (typeof source.on !== 'function' || !(Symbol.asyncIterator in source)) return;
    // An emitter such as readline runs already, and keeps only what comes after its iterator was made.
    this.#iterator = iteratorOf(source);
    // Streams of other makers may forget an error.
    if (!isStream(source) || !('errored' in source)) return;
    // The iterator of a stream listens only from its first step. Until then, items would flow past it, and an error would be uncaught.
    source.on('readable', nothing);
    source.on('error', (error) => source.destroy?.(error));
  }

  /** Must not be called while it waits. @throws what the source throws, or rejects with it */
  next(): Step | Promise<Step> {
    const step = (this.#iterator ??= iteratorOf(this.#source)).next();
    if (this.#source[Symbol.asyncIterator] !== undefined) return this.#await(step);
    const { done, value } = step as Step;
    if (done === true) this.#state = 'over';
    else if (types.isPromise(value)) return this.#await(value.then((item: unknown) => ({ value: item })));
    return step as Step;
  }

  /**
   * Closes the source, once. An iterator with a pending `next()` closes only after that, maybe never. So in that case the close
   * is not awaited, and streams are ended directly.
   */
  async close(): Promise<void> {
    const state = this.#state;
    if (state === 'over') return;
    this.#state = 'over';
    const source = this.#source;
    if (isStream(source)) source.destroy?.();
    else if (typeof source.on === 'function' && isStream(source.input ?? {})) {
      // The iterator of readline closes neither it nor its file. Other inputs, such as a socket, may still be needed.
      source.close?.();
      if (source.input?.autoClose === true) source.input.destroy?.();
    }
    // Later, because the source itself may have ended the map, and a running generator cannot be closed.
    const closed = Promise.resolve()
      .then(() => (this.#iterator ?? iteratorOf(source)).return?.())
      .catch(nothing);
    if (state === 'idle') await closed;
  }

  async #await(coming: Step | Promise<Step>): Promise<Step> {
    this.#state = 'waiting';
    try {
      const step = await coming;
      if (step.done === true) this.#state = 'over';
      return step;
    } finally {
      if (this.#state === 'waiting') this.#state = 'idle';
    }
  }
}

function isStream({ destroy, pipe }: Source): boolean {
  return typeof destroy === 'function' && typeof pipe === 'function';
}

function iteratorOf(source: Source): Iterator<unknown> | AsyncIterator<unknown> {
  if (typeof source.getReader !== 'function')
    return source[Symbol.asyncIterator]?.() ?? (source as Iterable<unknown>)[Symbol.iterator]();
  const reader = source.getReader();
  return {
    next: async () => (await reader.read()) as Step,
    return: async () => ({ done: true, value: await reader.cancel() }),
  };
}
