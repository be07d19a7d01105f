// Lets a job use lazy arguments synchronously: the main thread blocks while the agent, or a helper thread
// (lazy-thread.ts), fetches the object.

import { MessageChannel, Worker } from 'node:worker_threads';
import type { Clock } from '@muster/rexi';
import { BlockingReader, configFor, lazy, type ObjectRef, type Store, type StoreConfig } from '@muster/store';
import { BlockingRequests } from './blocking-requests.ts';
import type { MessageCodecs } from '../wire/message-codec.ts';

/** A request to the thread. */
export interface LazyAsk {
  readonly key: string;
  /** The configuration of the store in the key. */
  readonly config: StoreConfig;
}

/** Timeout in ms for jobs without a deadline. */
const defaultTimeoutMs = 30_000;
const thread = new URL('./lazy-thread.js', import.meta.url);
const resourceLimits = { maxYoungGenerationSizeMb: 16, stackSizeMb: 1 };

/** Fetches the lazy arguments of a job on first use. Only jobs with their own executor have them. */
export class LazyValues {
  readonly #agent: BlockingRequests;
  readonly #reader: BlockingReader<LazyAsk>;
  readonly #clock: Clock;

  /** `agent`: for objects of the cluster. `reader`: for those of other stores. */
  constructor(agent: BlockingRequests, reader: BlockingReader<LazyAsk>, clock: Clock) {
    this.#agent = agent;
    this.#reader = reader;
    this.#clock = clock;
  }

  /** A placeholder for the value of `ref`, which blocks the job on first use. */
  of(ref: ObjectRef, store: Store, task: number, deadline: number | undefined): unknown {
    const block = ({ key }: ObjectRef): unknown =>
      store.getBlocking(key, () => {
        const left = deadline === undefined ? defaultTimeoutMs : Math.max(0, deadline - this.#clock.now());
        const config = configFor(key);
        return config === undefined ? this.#ask(task, key, left) : this.#reader.read(key, { key, config }, left);
      });
    return lazy(ref, { block });
  }

  #ask(task: number, key: string, left: number): Uint8Array {
    const payload = Buffer.allocUnsafe(6 + key.length); // Keys are ASCII.
    payload.writeUIntBE(Math.ceil(left), 0, 6);
    payload.write(key, 6, 'latin1');
    return this.#agent.ask(task, 'getIn', payload).subarray(1);
  }
}

/**
 * Starts the thread that fetches objects from other stores while the main thread blocks. `pipe`: see
 * `BlockingRequests`.
 */
export function startLazyValues(clock: Clock, pipe: number, codecs: MessageCodecs): LazyValues {
  const { port1, port2 } = new MessageChannel();
  const signal = new Int32Array(new SharedArrayBuffer(4));
  const workerData = { port: port2, signal };
  const worker = new Worker(thread, { workerData, transferList: [port2], execArgv: [], env: {}, resourceLimits });
  worker.unref();
  return new LazyValues(
    new BlockingRequests(pipe, codecs),
    new BlockingReader<LazyAsk>({ port: port1, signal }, clock),
    clock,
  );
}
