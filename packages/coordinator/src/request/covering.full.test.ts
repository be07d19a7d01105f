import type { Script, ScriptCall, Step } from '../../../../tools/testkit/src/scripted/script.ts';
import { describe, expect, it } from 'vitest';
import type { InProcess } from '../../test/in-process.ts';
import { jobsOf } from '../../test/in-process.ts';
import { up } from '../../test/up.ts';
import type { Cluster } from '../../../muster/src/cluster/cluster.ts';
import type { NoticeSource } from '../contract/options.ts';
import type { Bookmark } from '../contract/results.ts';
import { idOf } from '../placement/ring.ts';
import type { ShardMap } from '../placement/shard-map.ts';

const part = 2 ** 28;

/** A shard with sixteenths of the ring, from one to another, both included. */
const shard = (first: number, last: number, ...nodes: string[]) => {
  const range = [first * part, (last + 1) * part - 1] as const;
  return { id: idOf(range), range, nodes };
};
const mapOf = (...shards: ReturnType<typeof shard>[]): ShardMap => ({ version: 1, hash: 'sha256-32', shards });

interface Args {
  /** Nodes whose attempts die: before they are ready, or after this many rows. */
  readonly dies?: Record<string, number>;
  /** Milliseconds between two rows. */
  readonly gap?: number;
  /** Sends all rows at once. */
  readonly atOnce?: boolean;
}

/** Yields the sixteenths of its range in order, with the node's name. */
const sixteenths = (id: string, declared: Partial<Script>): Script => ({
  stream: true,
  isolation: 'exclusive',
  ...declared,
  steps: ({ shard: told, args }) => {
    const { range, after } = told as { range: [number, number]; after?: [number, string] };
    const { dies = {}, gap = 0, atOnce = false } = (args ?? {}) as Args;
    const all = Array.from({ length: 16 }, (_, n) => n).filter((n) => n * part >= range[0] && n * part <= range[1]);
    const rows = all.filter((n) => after === undefined || n > after[0]).map((n) => [n, id]);
    const lives = dies[id];
    const given = rows.slice(0, lives);
    const some = (atOnce ? [given] : given.map((row) => [row])).flatMap((batch) => [
      { do: 'wait', ms: gap } as const,
      { do: 'rows', rows: batch, batch: 16 } as const,
    ]);
    return lives === undefined ? some : [...some, { do: 'wait', ms: 5 }, { do: 'die' }];
  },
});
/** The first node is never the first to be ready. */
const late = (id: string): Partial<Script> => ({ takes: id === 'w1' ? 500 : 0 });
const scripts = (id: string): Record<string, Script> => ({
  ...jobsOf(id),
  keys: sixteenths(id, {}),
  slow: sixteenths(id, late(id)),
  resumable: sixteenths(id, { resumable: true }),
  ranged: sixteenths(id, { ranged: true, ...late(id) }),
  both: sixteenths(id, { resumable: true, ranged: true, ...late(id) }),
  range: { steps: ({ shard: told }) => [{ do: 'end', value: (told as { range: unknown }).range }] },
});

const all = Array.from({ length: 16 }, (_, n) => n);
type Row = [n: number, node: string];

async function cover(bench: { world: InProcess; cluster: Cluster }, job: string, args: Args = {}, options = {}) {
  const stream = bench.cluster.cover<Row>(job, args, { merge: { compare: (a, b) => a[0] - b[0] }, ...options });
  const rows = await bench.world.run(stream.toArray());
  return { places: rows.map(([n]) => n), nodes: [...new Set(rows.map(([, node]) => node))], stream };
}

const four = ['w1', 'w2', 'w3', 'w4'];

/** Half a ring during a split: its pieces exist beside it. */
const split = mapOf(shard(0, 7, 'w1'), shard(0, 3, 'w2'), shard(4, 7, 'w3'), shard(8, 15, 'w4'));

describe('A cover of overlapping ranges', () => {
  it('returns each hash once, from the ranges that are ready first', async () => {
    const bench = await up(four, { shards: split, scripts });
    const { places, nodes } = await cover(bench, 'slow');
    expect(places).toEqual(all);
    expect(nodes.sort()).toEqual(['w2', 'w3', 'w4']);
    await bench.world.clock.pass(1_000);
    expect(bench.world.jobs).toEqual([]);
  });

  it('computes no row before every range has a ready attempt', async () => {
    const bench = await up(four, { shards: mapOf(shard(0, 7, 'w1'), shard(8, 15, 'w2')), scripts });
    const rows = bench.world.run(bench.cluster.cover('slow').toArray());
    await bench.world.clock.pass(300);
    expect(bench.world.everyNode.flatMap(({ agent }) => agent.jobs.all.map(({ sent }) => sent.rows))).toEqual([0, 0]);
    expect(await rows).toHaveLength(16);
  });

  it.each(['all', 'scatter', 'reduce', 'merge'] as const)('returns no key twice in %s', async (verb) => {
    const { world, cluster } = await up(four, { shards: split, scripts });
    const size = ([first, last]: [number, number]): number => (last - first + 1) / part;
    if (verb === 'all') {
      const replies = await world.run(cluster.all<[number, number]>('range'));
      expect(replies.reduce((sum, { value }) => sum + size(value), 0)).toBe(16);
    } else if (verb === 'reduce') {
      const reduce = (sum: number, range: [number, number]): number => sum + size(range);
      expect(await world.run(cluster.reduce('range', undefined, { initial: 0, reduce }))).toBe(16);
    } else {
      const rows = verb === 'merge' ? cluster.merge('keys', {}, { by: '0' as never }) : cluster.scatter('keys');
      expect(await world.run(rows.toArray())).toHaveLength(16);
    }
  });

  it('adds the range of a job to its progress, because other jobs may report the same hashes', async () => {
    const { world, cluster } = await up(four, { shards: split, scripts });
    const ranges: unknown[] = [];
    const onProgress = (_: unknown, _part: unknown, { range }: NoticeSource): void => void ranges.push(range);
    await world.run(cluster.all('telling', undefined, { onProgress }));
    expect(new Set(ranges)).toContainEqual(split.shards.at(-1)?.range);
    expect(ranges).not.toContain(undefined);
  });

  it('does not time out a part that waits for the others', async () => {
    const takes = (id: string): number => (id === 'w1' ? 250 : 0);
    const shards = mapOf(shard(0, 7, 'w1'), shard(8, 15, 'w2'));
    const bench = await up(four, { shards, scripts: (id) => ({ keys: sixteenths(id, { takes: takes(id) }) }) });
    expect((await cover(bench, 'keys', { gap: 100 }, { messageTimeout: 300 })).places).toEqual(all);
  });

  it('is rejected for named shards that hold the same hashes', async () => {
    const { cluster } = await up(four, { shards: split, scripts });
    const ids = split.shards.map(({ id }) => id);
    expect(() => cluster.scatter('keys', {}, { over: ids.slice(0, 2) })).toThrow(/hold the same keys/);
    expect(() => cluster.scatter('keys', {}, { over: ids.slice(1) })).not.toThrow();
  });

  it('also works without a ring, with every shard of the map', async () => {
    const shards = [
      { id: 'a', nodes: ['w1', 'w2'] },
      { id: 'b', nodes: ['w2', 'w1'] },
    ];
    const { world, cluster } = await up(['w1', 'w2'], { shards, scripts });
    expect(new Set(await world.run(cluster.cover('shard').toArray()))).toEqual(new Set(['a', 'b']));
  });
});

describe('After the loss of attempts', () => {
  it('smaller ranges replace a larger one that delivered no row', async () => {
    const bench = await up(four, { shards: split, scripts });
    const { places } = await cover(bench, 'keys', { dies: { w1: 0 } }, { race: false });
    expect(places).toEqual(all);
  });

  it('a larger range replaces a smaller one if the job supports pieces of a shard', async () => {
    const map = mapOf(shard(0, 3, 'w2'), shard(4, 7, 'w3'), shard(8, 15, 'w4'), shard(0, 7, 'w1'));
    const bench = await up(four, { shards: map, scripts });
    const { places, nodes } = await cover(bench, 'ranged', { dies: { w3: 0 }, gap: 10 });
    expect(places).toEqual(all);
    expect(nodes).toEqual(['w2', 'w1', 'w4']);
  });

  it('groups are counted once, even if the replaced range had sent some', async () => {
    const groups = (id: string): Script => {
      const own = sixteenths(id, {});
      const rows = (call: ScriptCall): Step[] =>
        (typeof own.steps === 'function' ? own.steps(call) : own.steps).map((step) => {
          if (step.do !== 'rows') return step;
          const of = { places: { is: 'count', state: 1 } };
          return { ...step, rows: (step.rows as Row[]).map(([n]) => ({ key: [n % 3], of })) };
        });
      return { ...own, steps: rows };
    };
    const { world, cluster } = await up(four, { shards: split, scripts: (id) => ({ groups: groups(id) }) });
    const found = await world.run(cluster.reduce('groups', { dies: { w1: 5 }, gap: 1 }));
    expect(found.map(({ value }) => value['places'])).toEqual([6, 5, 5]);
    expect(world.started.length).toBeGreaterThan(2);
  });

  it('a larger range resumes after its rows if the job is resumable as well', async () => {
    const map = mapOf(shard(0, 3, 'w2'), shard(4, 7, 'w3'), shard(8, 15, 'w4'), shard(0, 7, 'w1'));
    const bench = await up(four, { shards: map, scripts });
    const stream = bench.cluster.cover<Row>('both', { gap: 10 });
    const rows = bench.world.run(stream.toArray());
    await bench.world.clock.pass(25);
    await bench.world.nodes.get('w3')?.crash();
    const places = (await rows).filter(([n]) => n >= 4 && n <= 7);
    expect(await rows).toHaveLength(16);
    expect(places).toEqual([4, 5, 6, 7].map((n) => [n, n < 6 ? 'w3' : 'w1']));
  });

  it('smaller ranges resume after the rows of a larger one, and so does a later request', async () => {
    const bench = await up(four, { shards: split, scripts });
    const { places, stream } = await cover(bench, 'resumable', { dies: { w1: 5 }, gap: 1 }, { race: false });
    expect(places).toEqual(all);
    expect(stream.stats.replaced).toBeGreaterThanOrEqual(2);
    const first = await cover(bench, 'resumable', { dies: { w1: 2 }, gap: 1 }, { race: false, limit: 6 });
    const startAfter = first.stream.bookmark;
    const rest = await cover(bench, 'resumable', {}, { startAfter });
    expect([...first.places, ...rest.places]).toEqual(all);
  });

  it('a bookmark of pieces is resumed by pieces, because the whole range would repeat or skip rows', async () => {
    const bench = await up(four, { shards: split, scripts });
    const parts = [
      { ...shard(0, 3), after: [1, 'w2'] },
      { ...shard(4, 7), after: [4, 'w3'] },
    ].map(({ id, range, after }) => ({ shard: id, range, after }));
    const { places } = await cover(bench, 'resumable', {}, { startAfter: { parts } });
    expect(places).toEqual(all.filter((n) => ![0, 1, 4].includes(n)));
  });

  it('a bookmark of pieces is resumed by pieces of the whole range if the job supports it', async () => {
    const bench = await up(four, { shards: mapOf(shard(0, 9, 'w1'), shard(10, 15, 'w4')), scripts });
    const parts = [
      { ...shard(0, 3), after: [1, 'w2'] },
      { ...shard(4, 7), after: [4, 'w3'] },
    ].map(({ id, range, after }) => ({ shard: id, range, after }));
    const { places, stream } = await cover(bench, 'both', {}, { startAfter: { parts }, explain: true });
    expect(places).toEqual(all.filter((n) => ![0, 1, 4].includes(n)));
    expect(stream.plan?.parts.map(({ copies }) => copies.length)).toEqual([3, 1]);
  });

  it('a bookmark covers only rows that were read, even if a new attempt has resumed after more', async () => {
    const bench = await up(four, { shards: split, scripts });
    const merge = { compare: (a: Row, b: Row) => a[0] - b[0] };
    const args = { dies: { w1: 4 }, atOnce: true };
    const stream = bench.cluster.cover<Row>('resumable', args, { race: false, merge });
    const read = [await bench.world.run(stream.next()), await bench.world.run(stream.next())];
    expect(read.map(({ value }) => (value as Row)[0])).toEqual([0, 1]);
    await bench.world.clock.pass(100);
    expect(bench.world.started).toHaveLength(5);
    const rest = await cover(bench, 'resumable', { dies: { w1: 0 } }, { startAfter: stream.bookmark });
    expect(rest.places).toEqual(all.slice(2));
    await stream.return();
  });

  it('the request fails at once and names the ranges without replicas', async () => {
    const bench = await up(four, { shards: mapOf(shard(0, 7, 'w1', 'w2'), shard(8, 15, 'w3')), scripts });
    const began = bench.world.clock.now();
    await expect(cover(bench, 'slow', { dies: { w3: 0 } })).rejects.toMatchObject({
      code: 'incomplete',
      message: expect.stringContaining('80000000-ffffffff') as string,
      parts: [{ shard: '80000000-ffffffff', error: { code: 'executor_lost' } }],
    });
    expect(bench.world.clock.now() - began).toBeLessThan(400);
  });

  it.each([
    ['the error names the range that was not ready, not the waiting ones', false],
    ['the request continues without the range if `partial` allows it', true],
  ])('%s', async (_what, partial) => {
    const shards = mapOf(shard(0, 7, 'w1'), shard(8, 15, 'w2'));
    const never = (id: string): Partial<Script> => ({ takes: id === 'w2' ? Infinity : 0 });
    const bench = await up(['w1', 'w2'], { shards, scripts: (id) => ({ keys: sixteenths(id, never(id)) }) });
    const rows = bench.cluster.cover('keys', {}, { partial });
    const missing = [{ shard: '80000000-ffffffff', error: { code: 'timeout', detail: 'ready', node: 'w2' } }];
    if (partial) {
      expect(await bench.world.run(rows.toArray())).toHaveLength(8);
      expect(rows.missing).toMatchObject(missing);
    } else await expect(bench.world.run(rows.toArray())).rejects.toMatchObject({ parts: missing });
  });

  it('pieces replace a draining node, and if one of them fails too, the request fails at once and nothing keeps running', async () => {
    const bench = await up(four, { shards: split, scripts });
    const { clock, nodes } = bench.world;
    void nodes.get('w1')?.agent.drain(30_000);
    await clock.pass(50);
    expect((await cover(bench, 'keys')).places).toEqual(all);
    const began = clock.now();
    await expect(cover(bench, 'keys', { dies: { w3: 0 } })).rejects.toMatchObject({
      parts: [{ shard: '40000000-7fffffff' }],
    });
    expect(clock.now() - began).toBeLessThan(200);
    await clock.pass(500);
    expect(bench.world.jobs).toEqual([]);
  });

  it('`partial` returns the available rows and lists the rest', async () => {
    const bench = await up(four, { shards: split, scripts });
    const { places, stream } = await cover(bench, 'keys', { dies: { w1: 0, w3: 0 } }, { partial: true });
    expect(places).toEqual(all.filter((n) => n < 4 || n > 7));
    expect(stream.missing).toMatchObject([{ shard: '40000000-7fffffff' }]);
  });

  it('`partial` returns the other values with it if there is one per part', async () => {
    const { world, cluster } = await up(four, { shards: split, scripts });
    await world.nodes.get('w4')?.crash();
    await world.clock.pass(10_000);
    const told = await world.run(cluster.all('range', undefined, { partial: true }));
    expect(told).toMatchObject([{ node: 'w1' }, { shard: '80000000-ffffffff', error: { code: 'down' } }]);
  });

  it('a bookmark keeps the position in a missing range', async () => {
    const { world, cluster } = await up(four, { shards: mapOf(shard(0, 7, 'w1'), shard(8, 15, 'w2')), scripts });
    const stream = cluster.cover<Row>('resumable', { gap: 400 }, { partial: true });
    const rows = world.run(stream.toArray());
    await world.clock.pass(1_000);
    await world.nodes.get('w2')?.crash();
    expect((await rows).filter(([n]) => n > 7)).toHaveLength(2);
    expect(stream.bookmark?.parts.map(({ after }) => after)).toEqual([
      [7, 'w1'],
      [9, 'w2'],
    ]);
  });

  it('`partial` returns the rows so far at the timeout', async () => {
    const bench = await up(four, { shards: split, scripts });
    const { places, stream } = await cover(bench, 'resumable', { gap: 100 }, { partial: true, timeout: 450 });
    expect(places.length).toBeGreaterThan(0);
    expect(places.length).toBeLessThan(16);
    expect(stream.missing.map(({ error }) => error.code)).toContain('deadline');
    const startAfter = stream.bookmark as Bookmark;
    const rest = await cover(bench, 'resumable', {}, { startAfter });
    expect([...places, ...rest.places].toSorted((a, b) => a - b)).toEqual(all);
  });

  it('a late range does not replace an answer for the same hashes', async () => {
    const some = (id: string): Script => ({
      steps: [id === 'w2' || id === 'w4' ? { do: 'end', value: id } : { do: 'hang' }],
    });
    const { world, cluster } = await up(four, { shards: split, scripts: (id) => ({ some: some(id) }) });
    const stream = cluster.cover<string>('some', undefined, { race: true, partial: true, timeout: 500 });
    expect((await world.run(stream.toArray())).sort()).toEqual(['w2', 'w4']);
    expect(stream.missing).toMatchObject([{ shard: split.shards[2]?.id, error: { code: 'deadline' } }]);
  });

  it('all streams are counted as cancelled at the timeout', async () => {
    const size = 2 ** 22;
    const many = Array.from({ length: 2 ** 10 }, (_, i) => [i * size, (i + 1) * size - 1] as const);
    const shards = many.map((range) => ({ id: idOf(range), range, nodes: ['w1'] }));
    const { world, cluster } = await up(['w1'], { shards: { ...split, shards } });
    const stream = cluster.cover('hang', undefined, { partial: true, timeout: 500 });
    expect(await world.run(stream.toArray())).toEqual([]);
    expect(stream.missing).toHaveLength(many.length);
  });

  it.each([true, false])('a bookmark keeps the position of a range without new rows: partial %j', async (partial) => {
    const shards = mapOf(shard(0, 7, 'w1'), shard(8, 11, 'w2'), shard(12, 15, 'w3'));
    const { world, cluster } = await up(four, { shards, scripts });
    const { address = '', ...away } = {
      address: world.nodes.get('w2')?.address,
      crash: world.nodes.get('w2')?.crash(),
    };
    await away.crash;
    const startAfter: Bookmark = { parts: [{ shard: 'all', range: [0, 2 ** 32 - 1], after: [9, 'w1'] }] };
    const some = cluster.cover<Row>('resumable', {}, { partial, startAfter });
    const rows = await world.run(some.toArray().catch(() => []));
    await world.node('w2', scripts('w2'), { listen: address });
    await world.clock.pass(1_000);
    const rest = await world.run(
      cluster.cover<Row>('resumable', {}, { startAfter: some.bookmark as Bookmark }).toArray(),
    );
    expect([...rows, ...rest].map(([n]) => n).sort((a, b) => a - b)).toEqual(all.slice(10));
  });

  it('an unreachable node delays nothing if others hold its hashes', async () => {
    const bench = await up(four, { shards: split, scripts });
    await bench.world.nodes.get('w1')?.crash();
    await bench.world.clock.pass(50);
    const began = bench.world.clock.now();
    expect((await cover(bench, 'keys')).places).toEqual(all);
    expect(bench.world.clock.now() - began).toBeLessThan(200);
  });

  it('nor if the others hold them as pieces of larger shards and the job supports it', async () => {
    const map = mapOf(shard(0, 5, 'w1'), shard(0, 9, 'w2'), shard(6, 15, 'w3'));
    const bench = await up(four, { shards: map, scripts });
    await bench.world.nodes.get('w1')?.crash();
    await bench.world.clock.pass(50);
    const began = bench.world.clock.now();
    expect((await cover(bench, 'ranged')).places).toEqual(all);
    expect(bench.world.clock.now() - began).toBeLessThan(200);
  });

  it('two jobs never run for the same hash with `exclusive`', async () => {
    const bench = await up(four, { shards: split, scripts });
    const rows = cover(bench, 'keys', { dies: { w1: 0 } }, { exclusive: true });
    await bench.world.clock.pass(1);
    expect(bench.world.jobs).toHaveLength(2);
    expect((await rows).places).toEqual(all);
    expect(bench.world.started).toHaveLength(4);
  });
});
