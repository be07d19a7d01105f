// @ts-check
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { BatchClient, BatchMeta, memoryCatalog } from '@muster/pipeline';
import { openLogs } from '@muster/log';
import { repeat } from '../harness/figures.mjs';
import { connectTo } from './connect.mjs';

export { serve } from './node.mjs';

/** Bytes of a cell, and of a put. */
const [cell, together] = [256 * 1024, 8 * 1024 * 1024];
/** Calls under way at a time. */
const inFlight = 64;

/** @param {{ addresses: string[], secret: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client(options) {
  const cluster = await connectTo(options);
  let catalogs = 0;
  const catalog = () => cluster.actor('catalog', `bench-${process.pid}-${(catalogs += 1)}`);

  /** Puts, lists, gets and clears. @param {{ bytes: number, units: number }} order */
  async function cells({ bytes, units }) {
    const dir = mkdtempSync(join(tmpdir(), 'muster-bench-'));
    const unit = (/** @type {number} */ n) => ({ kind: 'file', name: `u${n}`, directory: join(dir, `${n}`) });
    const spread = Object.fromEntries(Array.from({ length: units }, (_, n) => [`u${n}`, unit(n)]));
    const storage = units === 1 ? unit(0) : { kind: 'spread', units: spread };
    const batches = await BatchClient.open({ catalog: catalog(), storage, blockBytes: together });
    const parts = Math.ceil(bytes / together);
    const value = Array.from({ length: together / cell }, () => Buffer.alloc(cell, 7));
    const speed = async (/** @type {() => Promise<unknown>} */ work) => {
      const began = performance.now();
      await work();
      return (parts * together) / (performance.now() - began) / 1_000;
    };
    const lanes = (/** @type {(part: number) => Promise<unknown>} */ work) => async () => {
      let next = 0;
      const lane = async () => {
        for (let part = next++; part < parts; part = next++) await work(part);
      };
      await Promise.all([lane(), lane(), lane(), lane()]);
    };
    /** @type {BatchMeta[]} */
    const metas = [];
    const put = await speed(lanes(async (part) => (metas[part] = await batches.put({ value }))));
    const began = performance.now();
    const all = await batches.list(['value']);
    const list = performance.now() - began;
    if (BatchMeta.count(all) !== parts * value.length) throw new Error('Rows are missing.');
    const get = await speed(lanes((part) => batches.get(/** @type {BatchMeta} */ (metas[part]))));
    const clear = await speed(() => batches.clear());
    await batches.close();
    rmSync(dir, { recursive: true, force: true });
    return { put, list, get, clear };
  }

  /** The same bytes as arguments and results of jobs. @param {{ bytes: number }} order */
  async function through({ bytes }) {
    const parts = Math.ceil(bytes / together);
    const value = Buffer.alloc(together, 7);
    const speed = async (/** @type {() => Promise<unknown>} */ call) => {
      const began = performance.now();
      for (let part = 0; part < parts; part += 4) await Promise.all([call(), call(), call(), call()]);
      return (parts * together) / (performance.now() - began) / 1_000;
    };
    const put = await speed(() => cluster.call('take', { bytes: value }));
    return { put, get: await speed(() => cluster.call('give', { size: together })) };
  }

  /** Claims of so many clients, whose catalog was started before. @type {Map<number, Promise<{ extend(ms: number): Promise<void> }[]>>} */
  const claims = new Map();

  /** @param {number} clients */
  async function claimed(clients) {
    const directory = mkdtempSync(join(tmpdir(), 'muster-bench-'));
    process.once('exit', () => rmSync(directory, { recursive: true, force: true }));
    const shared = catalog();
    const open = () => BatchClient.open({ catalog: shared, storage: { kind: 'file', directory } });
    const all = await Promise.all(Array.from({ length: clients }, open));
    await all[0]?.put({ n: Float64Array.from({ length: clients }, (_, n) => n) });
    const found = await Promise.all(all.map((one) => one.claim(['n'], 1, { task: 'bench', lease: 3_600_000 })));
    return found.flatMap((claim) => claim ?? []);
  }

  /** Calls of several clients that change a durable catalog. @param {{ clients: number, ms: number }} order */
  async function calls({ clients, ms }) {
    if (!claims.has(clients)) claims.set(clients, claimed(clients));
    const all = (await claims.get(clients)) ?? [];
    let next = 0;
    return repeat(ms, inFlight, async () => all[next++ % clients]?.extend(3_600_000));
  }

  /** Appends to a log like that of the catalog, in this process. @param {{ ms: number }} order */
  async function log({ ms }) {
    const directory = mkdtempSync(join(tmpdir(), 'muster-bench-'));
    const logs = await openLogs({ kind: 'lmdb', directory, alone: true });
    const one = logs.open('bench');
    const entry = Buffer.alloc(100);
    const figures = await repeat(ms, inFlight, () => one.append([entry]));
    await one.close();
    await logs.close();
    rmSync(directory, { recursive: true, force: true });
    return figures;
  }

  /** Catalogs by their number of rows. @type {Map<number, ReturnType<typeof filled>>} */
  const tables = new Map();

  /** Claims in a catalog with so many rows, and the memory for each of its cells. @param {{ count: number, ms: number }} order */
  async function rows({ count, ms }) {
    if (!tables.has(count)) tables.set(count, filled(count));
    const { batches, memory } = await /** @type {ReturnType<typeof filled>} */ (tables.get(count));
    const claim = async () => (await batches.claim(['a', 'b'], 2, { task: 'bench' }))?.release();
    // A small catalog takes less memory than two collections differ by.
    return { ...(await repeat(ms, 1, claim)), ...(count >= 1_000_000 && { memory }) };
  }

  return {
    verbs: {
      /** @param {any} order */
      measure: (order) => ({ cells, through, calls, log, rows })[/** @type {'cells'} */ (order.what)](order),
    },
    close: () => cluster.close(),
  };
}

/** A catalog with so many rows. @param {number} count */
async function filled(count) {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc');
  const used = () => {
    collect();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    return heapUsed + arrayBuffers;
  };
  const batches = await BatchClient.open({ catalog: memoryCatalog(), storage: nowhere, cacheBytes: 1 });
  const before = used();
  const column = new Float64Array(100);
  for (let n = 0; n < count; n += column.length) await batches.put({ a: column, b: column, c: column, d: column });
  const memory = (used() - before) / count / 4;
  const first = await batches.claim(['a', 'b'], 1, { task: 'bench' }); // The task learns which rows there are.
  await first?.ack();
  return { batches, memory };
}

/** Keeps nothing, so that only the catalog is measured. */
const nowhere = {
  putMany: async (/** @type {readonly unknown[]} */ blocks) => blocks.map(() => accepted),
  getMany: async () => [],
  deleteMany: async (/** @type {readonly unknown[]} */ blocks) => blocks.map(() => accepted),
  close: async () => undefined,
};
const accepted = { ok: /** @type {const} */ (true), value: undefined };
