import { ClusterError, onAbort, pause, type Clock } from '@muster/base';
import { Catalog, type LoggedCall } from '../src/catalog/catalog.ts';
import { CatalogServer } from '../src/catalog/catalog-server.ts';
import type { OpOutcome, Change } from '../src/catalog/ops.ts';
import { restoreInto, snapshotOf, type StoredCatalog } from '../src/catalog/snapshot.ts';
import type { CatalogHandle } from '../src/link.ts';

export interface Chances {
  readonly clock: Clock;
  /** From 0 to below 1. */
  readonly random: () => number;
}

/** What a killed process waits for. */
export const never: Promise<never> = new Promise(() => undefined);

const lost = (): ClusterError => new ClusterError('executor_lost', 'The catalog was killed.');

interface Life {
  readonly catalog: Catalog;
  readonly server: CatalogServer;
  readonly over: AbortController;
}

/**
 * A catalog whose process can be killed. As in a durable actor, its state is ahead of its log, and an answer leaves only
 * when the log has everything that was recorded before it.
 */
export class SimulatedCatalog {
  readonly #chances: Chances;
  #log: LoggedCall[] = [];
  #snapshot: StoredCatalog | undefined;
  /** Entries that are in the log for good. */
  #saved = 0;
  #life: Life | undefined;

  constructor(chances: Chances) {
    this.#chances = chances;
    this.start();
    const tick = (): void => {
      this.#life?.server.tick(this.#record);
      chances.clock.after(500, tick);
    };
    tick();
  }

  start(): void {
    const catalog = new Catalog();
    if (this.#snapshot !== undefined) restoreInto(catalog, structuredClone(this.#snapshot));
    for (const entry of this.#log) catalog.apply(structuredClone(entry));
    const server = new CatalogServer({ catalog, now: () => this.#chances.clock.now() });
    this.#life = { catalog, server, over: new AbortController() };
  }

  /** Some of the entries that were being written may have arrived, in their order. */
  kill(): void {
    const life = this.#life;
    this.#life = undefined;
    const kept = this.#saved + Math.floor(this.#chances.random() * (this.#log.length - this.#saved + 1));
    this.#log = this.#log.slice(0, kept);
    this.#saved = kept;
    life?.over.abort();
  }

  /** Shortens the log, as actors do while they work. */
  shorten(): void {
    if (this.#life === undefined || this.#saved < this.#log.length) return;
    this.#snapshot = structuredClone(snapshotOf(this.#life.catalog));
    this.#log = [];
    this.#saved = 0;
  }

  isSaved(position: number): boolean {
    return this.#saved >= position;
  }

  /** The catalog as one client sees it. Some answers are lost. */
  handle(): CatalogHandle {
    const { clock, random } = this.#chances;
    return {
      call: async (handler, args, { signal } = {}) => {
        await pause(random() * 5, { clock });
        const life = this.#life;
        if (life === undefined) throw new ClusterError('unavailable', 'The catalog is down.');
        const answer = await this.#run(life, { handler, args, signal });
        const log = this.#log;
        const position = log.length;
        while (this.#life === life && this.#log === log && !this.isSaved(position)) await pause(1, { clock });
        if (this.#life !== life || random() < 0.02) throw lost();
        await pause(random() * 5, { clock });
        return answer;
      },
    };
  }

  // oxlint-disable-next-line require-await -- what it throws must reject
  async #run(
    { server, over }: Life,
    { handler, args, signal }: { handler: string; args: unknown; signal: AbortSignal | undefined },
  ): Promise<unknown> {
    if (handler === 'ask') return server.ask(structuredClone(args) as readonly unknown[], this.#record);
    const { op, ms } = args as { op: unknown; ms: number };
    const end = new AbortController();
    const timer = this.#chances.clock.after(ms, () => end.abort());
    const forget = [onAbort(over.signal, () => end.abort()), signal && onAbort(signal, () => end.abort())];
    return server.wait(op, this.#record, end.signal).finally(() => {
      timer.cancel();
      for (const each of forget) each?.();
    });
  }

  readonly #record = (entry: LoggedCall): OpOutcome<Change>[] => {
    const life = this.#life;
    if (life === undefined) throw lost();
    const log = this.#log;
    const position = log.push(structuredClone(entry));
    this.#chances.clock.after(1 + this.#chances.random() * 3, () => {
      if (this.#life === life && this.#log === log) this.#saved = Math.max(this.#saved, position);
    });
    return life.catalog.apply(entry);
  };
}
