// `Caller`, through which the simulation's scenarios make requests, so that each row and result enters the history.
import { AsyncLocalStorage } from 'node:async_hooks';
import type { CallOptions, RowStream } from '@muster/coordinator';
import { ClusterError } from '@muster/rexi';
import type { Facts } from '../history/history.ts';
import type { SimProcess } from '../simulation/sim-process.ts';
import type { SimRow } from './sim-row.ts';

/** The behaviour of a consumer. */
export interface Reading {
  /** Pause between two rows in ms. 0: none. */
  readonly pause: number;
  /** Number of rows after which it leaves the stream. Infinity: it reads to the end. */
  readonly leave: number;
}

export interface Asked {
  readonly request: number;
  readonly kind: string;
  readonly job: string;
  readonly parts: number;
  /** Number of rows of each part. */
  readonly count: number;
  /** Whether the rows of all parts are merged in order. */
  readonly merged?: boolean;
  /** The possible ends without faults. */
  readonly expected: readonly string[];
}

/** The callbacks of a request. */
export type Listeners = Required<Pick<CallOptions, 'onProgress' | 'onLog'>> & { readonly explain: () => void };

/** The number of the request to which the running code belongs. */
const context: AsyncLocalStorage<number> = new AsyncLocalStorage();

/** Records the requests, rows and results of a caller. It stops with its process. */
export class Caller {
  readonly #process: SimProcess;
  readonly #note: (event: string, facts?: Facts) => void;

  constructor(process: SimProcess, note: (event: string, facts?: Facts) => void) {
    this.#process = process;
    this.#note = note;
  }

  async call(asked: Asked, call: () => Promise<unknown>): Promise<void> {
    const { request } = asked;
    await this.#watched(asked, async () => {
      const ref = await call();
      this.#note('row', { request, ref: String(ref), n: 0 });
      return 'complete';
    });
  }

  /** Calls with listeners, and notes the async context in which each of them runs. */
  async listen(asked: Asked, call: (listeners: Listeners) => Promise<unknown>): Promise<void> {
    const { request } = asked;
    const hear = (what: string) => (): void => this.#note('heard', { request, what, within: context.getStore() });
    const listeners = { onProgress: hear('onProgress'), onLog: hear('onLog'), explain: hear('explain') };
    await this.call(asked, () => context.run(request, () => call(listeners)));
  }

  async read(asked: Asked, open: () => RowStream<SimRow>, { pause, leave }: Reading): Promise<void> {
    const { request } = asked;
    await this.#watched(asked, async () => {
      const stream = open();
      for (let rows = 0; rows < leave; rows += 1) {
        const { done, value } = await stream.next();
        if (done === true) return 'complete';
        const [ref, n, place] = value;
        this.#note('row', { request, ref, n, ...(place !== undefined && { place }) });
        if (pause > 0) await this.#sleep(pause);
      }
      await stream.return();
      return 'left';
    });
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#process.clock.after(ms, resolve));
  }

  async #watched(asked: Asked, run: () => Promise<string>): Promise<void> {
    this.#note('asked', { ...asked });
    const { request } = asked;
    try {
      this.#note('answered', { request, how: await run() });
    } catch (error) {
      this.#note('answered', { request, how: 'error', ...factsOf(error) });
    }
  }
}

function factsOf(error: unknown): Facts {
  if (!(error instanceof ClusterError)) return { code: `undeclared: ${String(error)}` };
  const { code, job, node, ref, detail, message } = error;
  return { code, job, node, ref, detail, message };
}
