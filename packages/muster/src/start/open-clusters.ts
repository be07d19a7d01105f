// A cache of the clusters that `Cluster.start` has opened under a framework, which may load the calling module
// repeatedly.
import { isDeepStrictEqual } from 'node:util';
import type { StartOptions } from './options.ts';

interface Request {
  /** The call site of `Cluster.start`. */
  readonly call: string;
  /** Identifies one load of the calling module. */
  readonly load: object;
  /** The options, and in `inputs` anything else that makes two clusters differ. */
  readonly options: StartOptions & { readonly inputs?: unknown };
  /** Whether a new load replaces the earlier ones, as in development. */
  readonly replaces: boolean;
}

interface Entry<Cluster> {
  readonly call: string;
  readonly options: StartOptions;
  /** The module loads that have received this cluster. */
  readonly loads: WeakSet<object>;
  readonly cluster: Promise<Cluster>;
}

/**
 * Returns the same open cluster to a module that is loaded again. A development server does that after a save, and
 * Next.js for each kind of route. One load that calls twice gets two clusters, as it would without a framework.
 */
export class OpenClusters<Cluster extends { close(): Promise<void> }> {
  readonly #entries: Set<Entry<Cluster>> = new Set();

  /** `start` gets a function to call when its cluster begins to close. */
  get(
    { call, load, options: given, replaces }: Request,
    start: (ended: () => void) => Promise<Cluster>,
  ): Promise<Cluster> {
    // Each load makes its own logger, and no two are equal.
    const { logger: _, ...options } = given;
    const earlier = [...this.#entries].filter((entry) => entry.call === call && !entry.loads.has(load));
    const same = earlier.find((entry) => isDeepStrictEqual(entry.options, options));
    if (same !== undefined) {
      same.loads.add(load);
      return same.cluster;
    }
    const forget = (): void => void this.#entries.delete(entry);
    // Close replaced clusters first, since they may hold the lock of the state.
    const cluster = this.close(replaces ? earlier : []).then(() => start(forget));
    const entry = { call, options, loads: new WeakSet([load]), cluster };
    this.#entries.add(entry);
    cluster.catch(forget);
    return cluster;
  }

  async close(entries: readonly Entry<Cluster>[] = [...this.#entries]): Promise<void> {
    for (const entry of entries) this.#entries.delete(entry);
    await Promise.allSettled(entries.map(async ({ cluster }) => (await cluster).close()));
  }
}
