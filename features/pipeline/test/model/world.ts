import { numbersFrom } from '@muster/base/testing';
import { deepStrictEqual } from 'node:assert';
import { inspect } from 'node:util';
import { virtualClock, type VirtualClock } from '@muster/rexi/testing';
import type { Claim } from '../../src/claim.ts';
import { BatchClient } from '../../src/client.ts';
import { BatchError } from '../../src/errors.ts';
import { BatchMeta } from '../../src/meta.ts';
import type { Room } from '../../src/room.ts';
import type { SomeRows } from '../../src/some-rows.ts';
import type { BlockStore } from '../../src/storage/block-store.ts';
import { storageOn } from '../map-storage.ts';
import { SimulatedCatalog } from '../simulated-catalog.ts';
import { endLeases, newTable, type Cells, type Lease, type Space, type Table } from './model.ts';

export type Name = 'main' | 'side';
export const names: readonly Name[] = ['main', 'side'];

/** Longer than any program, so that a lease ends only when a step says so. */
export const lease = 1_800_000;

/** A claim, and what the model knows of it. */
export interface Held {
  readonly claim: Claim;
  readonly lease: Lease;
  readonly rank: number;
  readonly partition: Name;
  readonly table: Table;
  readonly returned: Set<number>;
}

/** A catalog with its clients and its model. */
export interface Site {
  readonly catalog: SimulatedCatalog;
  readonly clients: BatchClient[];
  tables: Record<Name, Table>;
  readonly held: Held[];
  readonly rooms: { readonly room: Room; readonly space: Space }[];
}

const shown = (value: unknown): string => inspect(value, { depth: 5, breakLength: Infinity, compact: true });

/** Catalogs that share a storage and a clock, and the choices of one seed. */
export class World {
  readonly clock: VirtualClock = virtualClock(1);
  readonly history: string[] = [];
  readonly sites: Site[] = [];
  /** Cells and checkpoints are in the same storage. */
  readonly objects: Map<string, Uint8Array> = new Map();
  readonly storage: BlockStore = storageOn(this.objects);
  readonly checkpoints: Map<string, Record<Name, Table>> = new Map();
  readonly random: () => number;
  /** Whether answers are lost and catalogs are killed. */
  isRough = false;
  /** Counts what stages and streams have got. */
  worked = 0;
  #lastCell = 0;
  /** Those that wait for the time of a lease. The clock cannot jump while it passes. */
  readonly #jumps: (() => void)[] = [];

  constructor(seed: number) {
    this.random = numbersFrom(seed);
  }

  below(count: number): number {
    return Math.floor(this.random() * count);
  }

  pick<const T>(...choices: readonly T[]): T {
    return choices[this.below(choices.length)] as T;
  }

  some(rows: Iterable<number>): number[] {
    return [...rows].filter(() => this.random() < 0.5);
  }

  /** A meta of these rows as it is after a journey. */
  metaOf(partition: string, rows: readonly number[]): BatchMeta {
    const columns = [{ name: 'a', type: 'value', width: 1, blocks: [0, rows.length] }];
    return { partition, rows: [...BatchMeta.runs(rows)], columns };
  }

  /** One of the ways to name some rows. */
  anyForm(partition: string, rows: readonly number[]): SomeRows {
    const runs = BatchMeta.runs(rows);
    return this.pick<SomeRows>(rows, new Set(rows), runs, { rows: runs }, this.metaOf(partition, rows));
  }

  /** Mostly numbers. No two cells are the same. */
  cells(count: number): Cells {
    const numbers = Array.from({ length: count }, () => (this.#lastCell += 1));
    const kind = this.below(10);
    if (kind > 2) return Float64Array.from(numbers);
    if (kind === 0) return numbers.map(String);
    return numbers.map((cell) => (this.random() < 0.4 ? null : cell));
  }

  async newSite(): Promise<Site> {
    // A small number loses an answer.
    const random = (): number => (this.isRough ? this.random() ** 1.5 : 0.5);
    const catalog = new SimulatedCatalog({ clock: this.clock, random });
    const site = { catalog, clients: [], tables: { main: newTable(), side: newTable() }, held: [], rooms: [] };
    this.sites.push(site);
    await this.addClient(site);
    return site;
  }

  async addClient({ catalog, clients }: Site): Promise<void> {
    const sizes = { blockBytes: this.pick(16, 2 ** 20), cacheBytes: this.pick(1, 2 ** 20) };
    clients.push(
      await BatchClient.open({ catalog: catalog.handle(), storage: this.storage, clock: this.clock, ...sizes }),
    );
  }

  async endAllLeases(): Promise<void> {
    await new Promise<void>((resolve) => this.#jumps.push(resolve));
    for (const { tables } of this.sites) for (const name of names) endLeases(tables[name]);
  }

  say(...words: unknown[]): void {
    this.history.push(`  ${words.map((word) => (typeof word === 'string' ? word : shown(word))).join(' ')}`);
  }

  /** The result of a call, or the code of its error. */
  async outcome<T>(call: Promise<T>): Promise<T | string> {
    try {
      return await call;
    } catch (error) {
      if (!(error instanceof BatchError)) throw error;
      this.say('  fails:', error.code, error.detail ?? '');
      return error.code;
    }
  }

  /** The call must fail with one of the codes, and succeed if there are none. Undefined: it has failed. */
  async expect<T>(codes: readonly string[], call: Promise<T>): Promise<{ readonly value: T } | undefined> {
    const got = await this.outcome(call.then((value) => ({ value })));
    const [code, allowed] = [typeof got === 'string' ? got : 'success', codes.length > 0 ? codes : ['success']];
    if (!allowed.includes(code)) deepStrictEqual(code, allowed.join(' or '));
    return typeof got === 'string' ? undefined : got;
  }

  /** Lets time pass until the work is over. */
  async within(work: Promise<unknown>): Promise<void> {
    const state = { isOver: false };
    const over = (): void => void (state.isOver = true);
    work.then(over, over);
    for (let turn = 0; !state.isOver; turn += 1) {
      if (turn === 5_000) throw new Error('The step does not end.');
      await this.clock.pass(turn < 20 ? 20 : 200);
      for (const resolve of this.#jumps.splice(0)) {
        this.clock.advance(lease + 1_000);
        resolve();
      }
    }
    await work;
  }
}

/** What a step works on. */
export interface Scene {
  readonly world: World;
  readonly site: Site;
  readonly batches: BatchClient;
  readonly partition: Name;
  readonly table: Table;
}

/** Chooses its arguments, and returns what makes the call and compares. That may run twice. */
export type Step = (scene: Scene) => () => Promise<void>;
