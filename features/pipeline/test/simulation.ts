import { pause } from '@muster/base';
import { numbersFrom } from '@muster/base/testing';
import { StoreError, type Reply } from '@muster/store';
import { virtualClock, type VirtualClock } from '@muster/rexi/testing';
import { BatchClient } from '../src/client.ts';
import { BatchError } from '../src/errors.ts';
import type { CatalogHandle } from '../src/link.ts';
import { BatchMeta } from '../src/meta.ts';
import type { Room } from '../src/room.ts';
import type { BlockStore } from '../src/storage/block-store.ts';
import { never, SimulatedCatalog } from './simulated-catalog.ts';

const lease = 200;
const task = 'double';

/** A process that can be killed. */
interface Life {
  isDead: boolean;
}

/** A delivery of a row to a consumer. */
interface Delivery {
  /** When the consumer asked. The lease cannot end before this plus its length. */
  readonly asked: number;
  isDone: boolean;
}

/** One run: producers and consumers that are killed, a catalog that is killed, and a storage that fails. */
class PipelineSimulation {
  readonly #clock: VirtualClock = virtualClock(1);
  readonly #random: () => number;
  readonly #catalog: SimulatedCatalog;
  readonly #blocks: Map<string, Uint8Array> = new Map();
  readonly #puts: { readonly ids: readonly number[]; isAcked: boolean }[] = [];
  readonly #deliveries: Map<number, Delivery> = new Map();
  /** Ids that a consumer has removed, or was about to when it was killed. */
  readonly #removed: Set<number> = new Set();
  readonly #broken: string[] = [];
  #nextId = 1;
  #isCalm = false;

  constructor(seed: number) {
    this.#random = numbersFrom(seed);
    this.#catalog = new SimulatedCatalog({ clock: this.#clock, random: this.#random });
  }

  async run(): Promise<readonly string[]> {
    const observer = await this.#within(this.#client({ isDead: false }));
    await this.#within(observer.open({ rows: 60, attempts: 1_000 }));
    for (let n = 0; n < 3; n += 1) {
      this.#keep((life) => this.#produce(life));
      this.#keep((life) => this.#consume(life));
    }
    for (let at = 0; at < 8; at += 1) {
      await this.#clock.pass(20 + this.#random() * 150);
      if (this.#random() < 0.4) this.#catalog.shorten();
      if (this.#random() < 0.5) continue;
      this.#catalog.kill();
      await this.#clock.pass(this.#random() * 100);
      this.#catalog.start();
    }
    this.#isCalm = true;
    await this.#clock.pass(130_000); // Unfinished puts end, and consumers get what is left.
    await this.#within(this.#check(observer)).catch((error: unknown) => this.#broken.push(String(error)));
    return this.#broken;
  }

  /** Lets time pass until a promise has settled. */
  async #within<T>(promise: Promise<T>): Promise<T> {
    const state = { isOver: false };
    const over = (): void => void (state.isOver = true);
    promise.then(over, over);
    for (let n = 0; !state.isOver && n < 10_000; n += 1) await this.#clock.pass(10);
    if (!state.isOver) throw new Error(`The simulation hangs; so far: ${this.#broken.join('; ')}`);
    return promise;
  }

  /** Starts a process, kills it after a while, and starts the next. */
  #keep(work: (life: Life) => Promise<void>): void {
    const life = { isDead: false };
    work(life).catch((error: unknown) => this.#broken.push(`a process failed: ${String(error)}`));
    this.#clock.after(100 + this.#random() * 800, () => {
      if (this.#isCalm) return;
      life.isDead = true;
      this.#keep(work);
    });
  }

  #client(life: Life): Promise<BatchClient> {
    const alive = async <T>(work: Promise<T>): Promise<T> => {
      const outcome = await work.then(
        (value) => () => value,
        (error: unknown) => () => {
          throw error;
        },
      );
      return life.isDead ? never : outcome();
    };
    const real = this.#catalog.handle();
    const catalog: CatalogHandle = { call: (...args) => (life.isDead ? never : alive(real.call(...args))) };
    const each = <T, R>(items: readonly T[], work: (item: T) => R): Promise<Reply<R>[]> =>
      alive(
        Promise.all(
          items.map(async (item): Promise<Reply<R>> => {
            await pause(this.#random() * 5, { clock: this.#clock });
            if (life.isDead) return never;
            if (!this.#isCalm && this.#random() < 0.02) return { ok: false, error: new StoreError('lost') };
            return { ok: true, value: work(item) };
          }),
        ),
      );
    const storage: BlockStore = {
      putMany: (blocks) => each(blocks, ({ name, bytes }) => void this.#blocks.set(name, bytes)),
      getMany: (blocks) => each(blocks, ({ name }) => this.#blocks.get(name)),
      deleteMany: (blocks) => each(blocks, ({ name }) => void this.#blocks.delete(name)),
      close: () => Promise.resolve(),
    };
    return BatchClient.open({ catalog, storage, clock: this.#clock });
  }

  async #produce(life: Life): Promise<void> {
    const batches = await this.#client(life);
    while (!this.#isCalm) {
      const ids = Array.from({ length: 1 + Math.floor(this.#random() * 5) }, () => this.#nextId++);
      const token = this.#random() < 0.5 ? `${ids[0]}` : undefined;
      const put = { ids, isAcked: false };
      this.#puts.push(put);
      const room = this.#random() < 0.3 ? await this.#reserve(batches, ids.length) : undefined;
      for (let left = token === undefined ? 1 : 3; left > 0 && !put.isAcked; left -= 1)
        await batches.put({ id: Float64Array.from(ids) }, { token, room, timeout: 5_000 }).then(
          () => (put.isAcked = true),
          (error: unknown) => this.#mustBe(error, ['storage', 'timeout', 'unavailable', 'expired']),
        );
      await pause(this.#random() * 30, { clock: this.#clock });
    }
  }

  /** Nobody gives back what is left: it must end by itself. */
  async #reserve(batches: BatchClient, rows: number): Promise<Room | undefined> {
    try {
      return await batches.reserve(rows + 1, { timeout: 5_000, lease: 1_000 });
    } catch (error) {
      this.#mustBe(error, ['timeout', 'unavailable']);
      return undefined;
    }
  }

  async #consume(life: Life): Promise<void> {
    const batches = await this.#client(life);
    for (;;) {
      const asked = this.#clock.now();
      const claim = await batches.claim(['id'], 1 + Math.floor(this.#random() * 8), { task, lease });
      if (claim === undefined) return;
      const deliveries = [...claim].map((row) => this.#deliver(row, asked));
      try {
        const { id } = (await claim.get()) as { id: Float64Array };
        await pause(this.#random() * (this.#random() < 0.1 ? 2 * lease : 20), { clock: this.#clock });
        await claim.put({ double: id.map((each) => 2 * each) });
        await claim.ack();
        for (const delivery of deliveries) delivery.isDone = true;
        if (this.#isCalm || this.#random() < 0.5) continue;
        for (const each of id) this.#removed.add(each);
        await batches.clear(claim.meta);
      } catch (error) {
        this.#mustBe(error, ['storage', 'expired', 'unavailable', 'gone']);
      }
    }
  }

  #mustBe(error: unknown, codes: readonly string[]): void {
    if (!(error instanceof BatchError && codes.includes(error.code)))
      this.#broken.push(`unexpected: ${error instanceof Error ? error.stack : String(error)}`);
  }

  #deliver(row: number, asked: number): Delivery {
    const last = this.#deliveries.get(row);
    if (last?.isDone === true) this.#broken.push(`row ${row} came again after it was acknowledged`);
    if (last !== undefined && this.#clock.now() < last.asked + lease)
      this.#broken.push(`row ${row} came again during its lease`);
    const delivery = { asked, isDone: false };
    this.#deliveries.set(row, delivery);
    return delivery;
  }

  async #check(batches: BatchClient): Promise<void> {
    const { partitions, puts } = await batches.status();
    const { tasks, rows, writing } = partitions['main'] ?? {};
    if (puts > 0 || writing !== 0) this.#broken.push(`${puts} puts with ${writing} rows never ended`);
    const consumed = tasks?.[task]?.done ?? 0;
    if (consumed !== rows) this.#broken.push(`only ${consumed} of ${rows} rows were consumed`);
    const all = await batches.list(['id', 'double']);
    if (BatchMeta.count(all) !== rows) this.#broken.push('consumed rows lack a column');
    const { id, double } = (await batches.get(all)) as { id: Float64Array; double: Float64Array };
    const ids = new Set(id);
    if (ids.size < id.length) this.#broken.push('a row exists twice');
    if (id.some((each, at) => double[at] !== 2 * each)) this.#broken.push('a cell has the value of another row');
    for (const put of this.#puts) {
      const missing = put.ids.filter((each) => !ids.has(each) && !this.#removed.has(each)).length;
      if (put.isAcked && missing > 0) this.#broken.push(`${missing} acknowledged rows are lost`);
      else if (missing > 0 && missing < put.ids.length) this.#broken.push('a put is visible in part');
    }
    await batches.clear();
    await this.#clock.pass(200_000); // Clients sweep by themselves.
    const left = [...this.#blocks.keys()].filter((name) => !name.endsWith('.mark')).length;
    if (left > 0) this.#broken.push(`${left} blocks were left behind`);
  }
}

/** Runs a pipeline whose parts are killed at random. Returns the promises that it has broken. */
export function simulate(seed: number): Promise<readonly string[]> {
  return new PipelineSimulation(seed).run();
}
