// `SpreadBlocks`: a pipeline storage that spreads and replicates blocks over several other storages, its units.
import { anObject, anything, checkOptions, ClusterError, isInteger, systemClock } from '@muster/base';
import { rendezvous } from '@muster/rexi';
import { StoreError, type CallOptions, type Reply } from '@muster/store';
import { reasonOf } from '../errors.ts';
import type { BlockName, BlockStore, NamedBlock, Settling, UnitCopy } from './block-store.ts';

export interface SpreadOptions {
  /** The places between which blocks are spread, by name. A unit must keep its name. */
  readonly units: Readonly<Record<string, BlockStore>>;
  /** Units that keep each block. Default: 1. */
  readonly copies?: number | undefined;
  /** Opens a unit by its name, so that units can be added while clients run. Default: all clients need the same ones. */
  readonly open?: ((unit: string) => BlockStore) | undefined;
}

/** Milliseconds for which a unit is left out after it did not answer. */
const awayMs = 5_000;

const lost = (detail: string, cause?: unknown): { ok: false; error: StoreError } => ({
  ok: false,
  error: new StoreError('lost', { detail, cause }),
});

/** The error of the cluster behind a failure, if the node of a unit may be back soon. */
export function absenceBehind(error: unknown): ClusterError | undefined {
  if (error instanceof ClusterError) return absences.includes(error.code) ? error : undefined;
  return error instanceof Error ? absenceBehind(error.cause) : undefined;
}

const absences: readonly string[] = ['maintenance', 'down', 'unreachable', 'lease_lost'];

type Failure = readonly [unit: string, error: unknown];

function lostAt(failures: readonly Failure[] = []): { ok: false; error: StoreError } {
  const detail = failures.map(([unit, error]) => `unit ${unit}: ${reasonOf(error)}`).join('; ');
  return lost(detail, failures.map(([, error]) => absenceBehind(error)).find(Boolean));
}

/**
 * Spreads blocks over units by rendezvous hashing: each block has an order of all units, and is kept by the first ones
 * that work. Without a unit, or with one more, the order of the others stays the same. So a reader that follows it finds
 * every block, also while some are moved.
 */
export class SpreadBlocks implements BlockStore {
  /** All units that it has opened. */
  readonly #stores: Map<string, BlockStore>;
  readonly #open: ((unit: string) => BlockStore) | undefined;
  readonly #copies: number;
  #units: readonly string[] = [];
  /** Units that are left out, and may still have blocks. */
  #former: readonly string[] = [];
  /** Units that did not answer, and until when they are left out, so that not every call waits for them. */
  readonly #away: Map<string, { readonly until: number; readonly cause: unknown }> = new Map();

  /** @throws ClusterError `bad_options` */
  constructor(options: SpreadOptions) {
    checkOptions(
      { ...options, units: options?.units ?? null },
      { units: anObject, copies: anything, open: anything },
      { of: 'SpreadBlocks' },
    );
    const { units, copies = 1, open } = options;
    this.#stores = new Map(Object.entries(units));
    this.#copies = copies;
    this.#open = open;
    this.spreadOver([...this.#stores.keys()], []);
  }

  get units(): readonly string[] | undefined {
    return this.#open && this.#units;
  }

  /** Units that keep each block. */
  get copies(): number {
    return this.#copies;
  }

  /** The units that it has opened, by name. */
  get opened(): ReadonlyMap<string, BlockStore> {
    return this.#stores;
  }

  spreadOver(units: readonly string[], former: readonly string[]): void {
    const [count, copies] = [new Set(units).size, this.#copies];
    if (!isInteger(copies, 1, count))
      throw new ClusterError('bad_options', `copies must be 1 to ${count} (the number of units); got ${copies}.`);
    for (const name of [...units, ...former])
      if (this.#open !== undefined && !this.#stores.has(name)) this.#stores.set(name, this.#open(name));
    // A unit that is named twice would have its own copy deleted as one too many.
    this.#units = [...new Set(units)];
    this.#former = [...new Set(former)].filter((name) => !units.includes(name));
  }

  async putMany(blocks: readonly NamedBlock[], options?: CallOptions): Promise<Reply<string | undefined>[]> {
    const left = blocks.map(() => this.#copies);
    // A unit that is passed over would come back with the earlier bytes.
    const orders = this.#ordersOf(blocks).map((order, at) =>
      blocks[at]?.replaces === true ? order.slice(0, this.#copies) : order,
    );
    const errors = blocks.map((): Failure[] => []);
    const call = async (unit: string, items: readonly number[]): Promise<void> => {
      const replies = await this.#ask(unit, items.length, options, (store) =>
        store.putMany(
          items.map((at) => blocks[at] as NamedBlock),
          options,
        ),
      );
      items.forEach((at, index) => {
        const reply = replies[index];
        if (reply?.ok === true && reply.value !== undefined) errors[at]?.push([unit, 'it chooses keys itself']);
        else if (reply?.ok === true) (left[at] as number) -= 1;
        else errors[at]?.push([unit, reply?.error]);
      });
    };
    // The units that a block prefers first, then, for those that failed, the next.
    const count = this.#units.length;
    for (let rank = 0, from = 0; from < count; from = rank) {
      rank = from === 0 ? this.#copies : from + 1;
      await each(orders, (order, at) => (left[at] === 0 ? [] : order.slice(from, rank)), call);
    }
    return blocks.map((_, at) => (left[at] === 0 ? { ok: true, value: undefined } : lostAt(errors[at])));
  }

  async getMany(blocks: readonly BlockName[], options?: CallOptions): Promise<Reply<Uint8Array | undefined>[]> {
    const found: (Uint8Array | undefined)[] = blocks.map(() => undefined);
    const orders = this.#ordersOf(blocks);
    const errors = blocks.map((): Failure[] => []);
    const call = async (unit: string, items: readonly number[]): Promise<void> => {
      const replies = await this.#ask(unit, items.length, options, (store) =>
        store.getMany(
          items.map((at) => blocks[at] as BlockName),
          options,
        ),
      );
      items.forEach((at, index) => {
        const reply = replies[index];
        if (reply?.ok === true) found[at] = reply.value;
        else errors[at]?.push([unit, reply?.error]);
      });
    };
    // Twice, since a block that is being moved may have left the second unit after the first one was asked.
    const count = this.#units.length + this.#former.length;
    for (let rank = 0; rank < 2 * count && found.includes(undefined); rank += 1) {
      const at = rank % count;
      if (rank === count) this.#away.clear(); // Only a unit that was left out can have the rest.
      await each(orders, (order, block) => (found[block] ? [] : order.slice(at, at + 1)), call);
    }
    return found.map((value, at) =>
      value === undefined && errors[at]?.length ? lostAt(errors[at]) : { ok: true, value },
    );
  }

  copiesOf(name: string): Promise<UnitCopy[]> {
    const [order = []] = this.#ordersOf([{ name }]);
    return Promise.all(
      order.map(async (unit, rank) => {
        const [reply] = await this.#ask(unit, 1, undefined, (store) => store.getMany([{ name }]));
        return {
          reply: reply?.ok === true ? reply : lost(`unit ${unit}: ${reasonOf(reply?.error)}`),
          isKeeper: rank < this.#copies,
        };
      }),
    );
  }

  /** A unit that was away may still have a block, so all are asked, and a block is gone when all have answered. */
  async deleteMany(blocks: readonly BlockName[], options?: CallOptions): Promise<Reply<void>[]> {
    const former = this.#former;
    const replies = await Promise.all(
      this.#units.map((unit) =>
        this.#storeOf(unit)
          .deleteMany(blocks, options)
          .catch((error: unknown): Reply<void>[] => {
            // Otherwise the next put waits for it too, and may lose its lease over that again and again.
            this.#away.set(unit, { until: systemClock.now() + awayMs, cause: error });
            return blocks.map(() => lost(`unit ${unit}: ${reasonOf(error)}`));
          }),
      ),
    );
    // Former units may be lost for good, so their failures are ignored.
    await Promise.all(
      former.map((unit) => this.#ask(unit, blocks.length, options, (store) => store.deleteMany(blocks, options))),
    );
    return blocks.map((_, at) => replies.find((each) => each[at]?.ok !== true)?.[at] ?? { ok: true, value: undefined });
  }

  /**
   * Brings blocks to the units that should have them, after units were added or lost. Returns how many were moved.
   * @throws StoreError if a block could not be brought to one of them. The others were.
   */
  async settle(blocks: readonly BlockName[], { isCurrent, copies = 1, lacks }: Settling = {}): Promise<number> {
    const units = this.#units;
    const kept = Math.min(Math.max(this.#copies, copies), units.length);
    const orders = this.#ordersOf(blocks);
    const errors = new Set<string>();
    /** Of units that are left out. They matter only if nobody else has a block. */
    const formerErrors = new Set<string>();
    const has = new Map<string, readonly Reply<Uint8Array | undefined>[]>();
    const asked = async <T>(unit: string, call: Promise<Reply<T>[]>, count: number): Promise<Reply<T>[]> => {
      const all = await call.catch((error: unknown): Reply<T>[] =>
        Array.from({ length: count }, () => lost(reasonOf(error))),
      );
      const found = units.includes(unit) ? errors : formerErrors;
      for (const reply of all) if (!reply.ok) found.add(`unit ${unit}: ${reasonOf(reply.error)}`);
      return all;
    };
    await Promise.all(
      [...units, ...this.#former].map(async (unit) =>
        has.set(unit, await asked(unit, this.#storeOf(unit).getMany(blocks), blocks.length)),
      ),
    );
    const bytesIn = (unit: string, at: number): Uint8Array | undefined => {
      const reply = has.get(unit)?.[at];
      return reply?.ok === true ? reply.value : undefined;
    };
    const found = orders.map((order, at) => order.map((unit) => bytesIn(unit, at)).find((each) => each !== undefined));
    found.forEach((bytes, at) => bytes === undefined && lacks?.(at));
    const wanting = orders.map((order, at) =>
      found[at] === undefined ? [] : order.slice(0, kept).filter((unit) => bytesIn(unit, at) === undefined),
    );
    const surplus = orders.map((order, at) => order.slice(kept).filter((unit) => bytesIn(unit, at) !== undefined));
    const isSafe = blocks.map(() => true);
    const copy = async (unit: string, items: readonly number[]): Promise<void> => {
      const some = items.map((at) => ({ name: (blocks[at] as BlockName).name, bytes: found[at] as Uint8Array }));
      const replies = await asked(unit, this.#storeOf(unit).putMany(some), items.length);
      items.forEach((at, index) => (isSafe[at] &&= replies[index]?.ok === true));
    };
    await each(orders, (_, at) => wanting[at] as readonly string[], copy);
    if ((await isCurrent?.()) === false) return 0;
    const isMoved = (at: number): boolean =>
      isSafe[at] === true && (wanting[at] as readonly string[]).length + (surplus[at] as readonly string[]).length > 0;
    await each(
      orders,
      (_, at) => (isSafe[at] === true ? (surplus[at] as readonly string[]) : []),
      async (unit, items) => {
        const names = items.map((at) => blocks[at] as BlockName);
        await asked(unit, this.#storeOf(unit).deleteMany(names), items.length);
      },
    );
    // Two units may be one place, and a mover with other units may have deleted the copies that these were to keep.
    await each(
      orders,
      (order, at) => (isSafe[at] === true && surplus[at]?.length !== 0 ? order.slice(0, kept) : []),
      async (unit, items) => {
        const names = items.map((at) => blocks[at] as BlockName);
        const replies = await asked(unit, this.#storeOf(unit).getMany(names), items.length);
        const missing = items.filter((_, index) => !replies[index]?.ok || replies[index].value === undefined);
        if (missing.length > 0) await copy(unit, missing);
      },
    );
    if (found.includes(undefined)) for (const error of formerErrors) errors.add(error);
    if (errors.size > 0) throw new StoreError('lost', { detail: [...errors].join('; ') });
    return blocks.filter((_, at) => isMoved(at)).length;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#stores.values()].map((unit) => unit.close()));
  }

  async #ask<T>(
    unit: string,
    count: number,
    options: CallOptions | undefined,
    work: (store: BlockStore) => Promise<Reply<T>[]>,
  ): Promise<Reply<T>[]> {
    const all = (detail: string, cause: unknown): Reply<T>[] =>
      Array.from({ length: count }, () => lost(detail, cause));
    const away = this.#away.get(unit);
    if (away !== undefined && away.until > systemClock.now()) return all('it did not answer a moment ago', away.cause);
    try {
      return await work(this.#storeOf(unit));
    } catch (error) {
      if (options?.signal?.aborted !== true) this.#away.set(unit, { until: systemClock.now() + awayMs, cause: error });
      return all(reasonOf(error), error);
    }
  }

  #storeOf(unit: string): BlockStore {
    return this.#stores.get(unit) as BlockStore;
  }

  /** For each block the units, the best one first, and those that are left out last. */
  #ordersOf(blocks: readonly BlockName[]): string[][] {
    return blocks.map(({ name }) => [...rendezvous(this.#units, name), ...this.#former]);
  }
}

/** Makes one call to each unit, with the items that `unitsOf` gives it. */
async function each(
  orders: readonly (readonly string[])[],
  unitsOf: (order: readonly string[], at: number) => readonly string[],
  call: (unit: string, items: readonly number[]) => Promise<void>,
): Promise<void> {
  const calls = new Map<string, number[]>();
  for (const [at, order] of orders.entries())
    for (const unit of unitsOf(order, at)) {
      const items = calls.get(unit);
      if (items === undefined) calls.set(unit, [at]);
      else items.push(at);
    }
  await Promise.all([...calls].map(([unit, items]) => call(unit, items)));
}
