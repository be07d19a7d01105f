import fc from 'fast-check';
import { isObjectRef, ObjectRef } from '@muster/store';
import type { Script } from '../../../../tools/testkit/src/scripted/script.ts';
import { describe, expect, it, vi } from 'vitest';
import type { InProcess } from '../../test/in-process.ts';
import { jobsOf } from '../../test/in-process.ts';
import { up } from '../../test/up.ts';
import type { Bookmark } from '../contract/results.ts';
import type { RowStream } from './row-stream.ts';

const shards = [
  { id: 'a', nodes: ['w1', 'w2'] },
  { id: 'b', nodes: ['w2', 'w1'] },
];
const rowsOf: Record<string, number[]> = { a: [1, 2, 2, 4, 7, 9], b: [1, 2, 3, 3, 5, 8] };

/**
 * Yields the rows of the shard after the given one. At the node that the arguments name, the first run dies after some
 * rows.
 */
function told(id: string): Script {
  const died = new Set<string>();
  return {
    stream: true,
    isolation: 'exclusive',
    resumable: true,
    steps: ({ shard, args }) => {
      const { id: name, after } = shard as { id: string; after?: { n: number; at: number } };
      const { dies = [], lives = 3 } = (args ?? {}) as { dies?: string[]; lives?: number };
      const rows = (rowsOf[name] ?? []).map((n, at) => ({ n, at, shard: name }));
      const left = rows.slice(after === undefined ? 0 : after.at + 1);
      if (!dies.includes(id) || died.has(name)) return [{ do: 'rows', rows: left, batch: 2 }];
      died.add(name);
      return [{ do: 'rows', rows: left.slice(0, lives) }, { do: 'wait', ms: 50 }, { do: 'die' }];
    },
  };
}
const scripts = (id: string): Record<string, Script> => {
  const own = told(id);
  return { ...jobsOf(id), told: own, plain: { ...own, resumable: false } };
};
type Row = { readonly n: number; readonly shard: string };

async function read(world: InProcess, stream: RowStream<Row>, most = Infinity): Promise<Row[]> {
  const rows: Row[] = [];
  while (rows.length < most) {
    const { done, value } = await world.run(stream.next());
    if (done === true) break;
    rows.push(value);
  }
  await stream.return();
  return rows;
}

const key = `@nowhere/s1.${'0'.repeat(16)}.${'A'.repeat(22)}`;
let tokens = 0;
/** A travelling owner of an object in an unknown store. Each has its own token, since a process has one holder for a token. */
const owned = (): ObjectRef => new ObjectRef(`~owned.30000.${String((tokens += 1)).padStart(22, 'A')}.${key}`);
type Report = Disposable & { borrow(): Promise<never> };
const isHeld = async (one: Report): Promise<boolean> => {
  const code = await one.borrow().catch((error: { code: string }) => error.code);
  one[Symbol.dispose]();
  return code === 'closed';
};

const all = [1, 1, 2, 2, 2, 3, 3, 4, 5, 7, 8, 9];
const numbers = (rows: readonly Row[]): number[] => rows.map(({ n }) => n);

describe('A resumable job', () => {
  it.each([1, 2, 3, 5])('resumes at another replica after row %i', async (lives) => {
    const { world, cluster } = await up(['w1', 'w2'], { shards, scripts });
    const stream = cluster.merge<Row>('told', { dies: ['w1', 'w2'], lives }, { by: 'n' });
    expect(numbers(await read(world, stream))).toEqual(all);
    expect(stream.stats.replaced).toBeGreaterThanOrEqual(2);
  });

  it('resumes after the same row again if an attempt fails before its first own row', async () => {
    const afters: unknown[] = [];
    const rows = [1, 2, 3, 4].map((n) => ({ n }));
    const broken: Script = {
      stream: true,
      isolation: 'exclusive',
      resumable: true,
      steps: ({ shard }) => {
        const { after } = shard as { after?: { n: number } };
        afters.push(after?.n);
        if (afters.length === 1) return [{ do: 'rows', rows: rows.slice(0, 2) }, { do: 'wait', ms: 50 }, { do: 'die' }];
        return afters.length === 2 ? [{ do: 'die' }] : [{ do: 'rows', rows: rows.slice(after?.n ?? 0) }];
      },
    };
    const nodes = ['w1', 'w2', 'w3'];
    const { world, cluster } = await up(nodes, { shards: [{ id: 'a', nodes }], scripts: () => ({ broken }) });
    expect(numbers(await read(world, cluster.unordered<Row>('broken')))).toEqual([1, 2, 3, 4]);
    expect(afters).toEqual([undefined, 2, 2]);
  });

  it('resumes unordered parts without duplicate or missing rows', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards, scripts });
    const rows = await read(world, cluster.unordered<Row>('told', { dies: ['w1', 'w2'], lives: 2 }));
    for (const shard of ['a', 'b']) expect(numbers(rows.filter((row) => row.shard === shard))).toEqual(rowsOf[shard]);
  });

  it.each([{}, { merge: { compare: (a: { n: number }, b: { n: number }) => a.n - b.n } }])(
    'passes the ownership in rows only to the reader, not to comparisons or bookmarks: %j',
    async (options) => {
      const rows = [1, 2, 3].map((n) => ({ n, report: owned() }));
      const gives: Script = { stream: true, isolation: 'shared', resumable: true, steps: [{ do: 'rows', rows }] };
      const { world, cluster } = await up(['w1'], { scripts: () => ({ gives }) });
      const stream = cluster.scatter<{ n: number; report: Report }>('gives', undefined, { over: 'nodes', ...options });
      const read = [await world.run(stream.next()), await world.run(stream.next())];
      const after = stream.bookmark?.parts[0]?.after as { report: ObjectRef };
      await stream.return();
      expect(await Promise.all(read.map(({ value }) => isHeld((value as { report: Report }).report)))).toEqual([
        true,
        true,
      ]);
      expect([isObjectRef(after.report), after.report.key]).toEqual([true, key]);
    },
  );

  it.each([
    {},
    { merge: { compare: (a: { n: number }, b: { n: number }) => a.n - b.n } },
    { skip: 1, limit: 2 },
    { skip: 2, limit: 1 },
  ])('releases the objects of rows that nobody reads: %j', async (options) => {
    const rows = [1, 2, 3].map((n) => ({ n, report: owned() }));
    const gives: Script = { stream: true, steps: [{ do: 'rows', rows, batch: 3 }] };
    const { world, cluster } = await up(['w1'], { scripts: () => ({ gives }) });
    const ask = (more = {}) => cluster.scatter<{ n: number; report: Disposable }>('gives', undefined, more);
    const known = await world.run(ask().toArray());
    for (const { report } of known) report[Symbol.dispose]();
    const letGo = vi.spyOn(known[0]?.report.constructor.prototype as Disposable, Symbol.dispose);
    const stream = ask(options);
    const { value } = await world.run(stream.next());
    await stream.return();
    expect(new Set(letGo.mock.contexts).size).toBe(2);
    expect(letGo.mock.contexts).not.toContain(value?.report);
    letGo.mockRestore();
    value?.report[Symbol.dispose]();
  });

  it('keeps the objects of rows for a reader that got them in a batch after the first one', async () => {
    const rows = [1, 2, 3].map((n) => ({ n, report: owned() }));
    const gives: Script = { stream: true, steps: [{ do: 'rows', rows, batch: 3 }] };
    const { world, cluster } = await up(['w1'], { scripts: () => ({ gives }) });
    const stream = cluster.scatter<{ n: number; report: Disposable }>('gives');
    const first = (await world.run(stream.next())).value as { report: Disposable };
    const letGo = vi.spyOn(first.report.constructor.prototype as Disposable, Symbol.dispose);
    const rest = await world.run(stream.toArray());
    await stream.return(); // The end of an `await using` scope does this.
    expect([rest.length, letGo.mock.contexts.length]).toEqual([2, 0]);
    letGo.mockRestore();
    for (const { report } of [first, ...rest]) report[Symbol.dispose]();
  });

  it('resumes later from a bookmark, wherever the first reader stopped', async () => {
    for (const merged of [true, false])
      for (let stop = 0; stop <= all.length; stop += 1) {
        const { world, cluster } = await up(['w1', 'w2'], { shards, scripts });
        const ask = (more: { startAfter?: Bookmark }): RowStream<Row> =>
          merged ? cluster.merge<Row>('told', {}, { by: 'n', ...more }) : cluster.unordered<Row>('told', {}, more);
        const first = ask({});
        const begun = await read(world, first, stop);
        const { bookmark } = first;
        const startAfter = bookmark && (JSON.parse(JSON.stringify(bookmark)) as Bookmark);
        const rest = await read(world, ask(startAfter === undefined ? {} : { startAfter }));
        const both = [...begun, ...rest];
        expect(numbers(merged ? both : both.sort((a, b) => a.n - b.n))).toEqual(all);
        await world.run(cluster.close());
      }
  });

  it.each([true, false])('has a bookmark for each row during reading: merged %s', async (merged) => {
    const { world, cluster } = await up(['w1', 'w2'], { shards, scripts });
    const ask = (more: { startAfter?: Bookmark } = {}): RowStream<Row> =>
      merged ? cluster.merge<Row>('told', {}, { by: 'n', ...more }) : cluster.unordered<Row>('told', {}, more);
    const open = ask();
    const begun: Row[] = [];
    for (let next = await world.run(open.next()); next.done !== true; next = await world.run(open.next())) {
      begun.push(next.value);
      const { bookmark } = open;
      const rest = await read(world, ask(bookmark && { startAfter: bookmark }));
      expect(numbers([...begun, ...rest]).sort((a, b) => a - b)).toEqual(all);
    }
  });

  it('keeps the bookmark that a request started from until it delivers a row', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards, scripts });
    const first = cluster.merge<Row>('told', {}, { by: 'n', limit: 5 });
    await read(world, first);
    const startAfter = first.bookmark as Bookmark;
    const second = cluster.merge<Row>('told', {}, { by: 'n', startAfter });
    await world.clock.pass(100);
    expect(second.bookmark).toEqual(startAfter);
    await second.return();
  });

  it.each([false, true])('keeps the position of a page that reaches no node: partial %s', async (partial) => {
    const { world, cluster } = await up(['w1', 'w2'], { shards, scripts });
    const first = cluster.merge<Row>('told', {}, { by: 'n', limit: 5 });
    await read(world, first);
    const startAfter = first.pageToken() as string;
    world.cutCoordinatorOff();
    await world.clock.pass(60_000);
    const second = cluster.merge<Row>('told', {}, { by: 'n', startAfter, partial, timeout: 100 });
    expect(await world.run(second.toArray().catch(() => []))).toEqual([]);
    expect(second.bookmark).toEqual(first.bookmark);
    expect(second.pageToken()).toBe(startAfter);
    world.cutOff.clear();
  });

  it.each([0, 3])('has the bookmark from before a toArray that fails, after a page of %i rows', async (limit) => {
    const { world, cluster } = await up(['w1', 'w2'], { shards, scripts });
    const first = cluster.merge<Row>('told', {}, { by: 'n', limit });
    const begun = await read(world, first);
    const more = limit > 0 && { startAfter: first.bookmark as Bookmark };
    const failed = cluster.merge<Row>('told', { dies: ['w1', 'w2'] }, { by: 'n', timeout: 40, ...more });
    await expect(world.run(failed.toArray())).rejects.toMatchObject({ code: 'deadline' });
    expect(failed.stats.delivered).toBeGreaterThan(0);
    const rest = await read(
      world,
      cluster.merge<Row>('told', {}, { by: 'n', startAfter: failed.bookmark as Bookmark }),
    );
    expect(numbers([...begun, ...rest])).toEqual(all);
  });

  it('resumes from the bookmark of a request that had resumed itself', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards, scripts });
    let startAfter: Bookmark | undefined;
    const rows: Row[] = [];
    for (let page = 0; page < 4; page += 1) {
      const stream = cluster.merge<Row>('told', {}, { by: 'n', limit: 3, ...(startAfter && { startAfter }) });
      rows.push(...(await read(world, stream)));
      startAfter = stream.bookmark;
    }
    expect(numbers(rows)).toEqual(all);
  });
});

describe('A job that is not resumable', () => {
  it('fails with an explanation if an attempt is lost after its rows were delivered', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards, scripts });
    const stream = cluster.merge<Row>('plain', { dies: ['w1', 'w2'], lives: 3 }, { by: 'n' });
    await expect(world.run(stream.toArray())).rejects.toThrow(/no other replica could continue/);
    expect(stream.bookmark).toBeUndefined();
  });

  it('rejects a bookmark', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { shards, scripts });
    const stream = cluster.merge<Row>('plain', {}, { by: 'n', startAfter: { parts: [] } });
    await expect(world.run(stream.toArray())).rejects.toThrow(/startAfter.*"plain" is not declared resumable/);
  });
});

describe('`skip`', () => {
  it('skips the first rows of the whole result, in its order', async () => {
    await fc.assert(
      fc.asyncProperty(fc.nat(14), fc.nat(14), async (skip, limit) => {
        const { world, cluster } = await up(['w1', 'w2'], { shards, scripts });
        const rows = await read(world, cluster.merge<Row>('told', {}, { by: 'n', skip, limit }));
        expect(numbers(rows)).toEqual(all.slice(skip, skip + limit));
        await world.run(cluster.close());
      }),
      { numRuns: 12 },
    );
  });
});
