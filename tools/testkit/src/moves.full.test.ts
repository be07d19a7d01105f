import type { Cluster } from '../../../packages/muster/src/cluster/cluster.ts';
import type { MoveOptions, MovePlan, ShardMap } from '@muster/coordinator';
import { DirectCasts, rebalance, ring, splitShard } from '@muster/coordinator';
import { newCluster } from '../../../packages/muster/src/cluster/open.ts';
import { SimulatedGuardians } from '@muster/coordinator/testing';
import type { Holdings, Link, Transport } from '@muster/rexi';
import { ClusterError, memoryNetwork, ownBuild } from '@muster/rexi';
import { rounds, seededEntropy, virtualClock } from '@muster/rexi/testing';
import type { JobContext } from '@muster/worker/jobs';
import { job } from '@muster/worker/jobs';
import type { MemoryNode } from './scripted/memory-node.ts';
import { memoryNode } from './scripted/memory-node.ts';
import assert from 'node:assert/strict';
import { describe, expect, it } from 'vitest';
import { Random } from './simulation/random.ts';

const names = ['a', 'b', 'c', 'd'];
const secret = 'a secret of some length';
const jobs: MoveOptions = { export: 'read', import: 'append', drop: 'drop' };
const first = ring({ shards: 3, replicas: 2, nodes: ['a', 'b'] });
const rowsOf = (id: unknown): string[] => [0, 1, 2].map((row) => `${String(id)}/${row}`);
const everything = first.shards.flatMap(({ id }) => rowsOf(id));

interface Service {
  readonly cluster: Cluster;
  crash(): void;
}

/** Real agents and coordinators under virtual time. The jobs are careless: a replica that is absent or half there just has fewer rows. */
class Stage {
  readonly clock = virtualClock();
  readonly random: Random;
  /** Rows by node and shard. */
  readonly disks = new Map(names.map((name) => [name, new Map<unknown, string[]>()]));
  readonly nodes = new Map<string, MemoryNode>();
  /** Called before and after each write of a node, and of a job. */
  onStep: () => void = () => undefined;
  /** Whether nodes that start have a job that writes. */
  hasWriter = false;
  /** Milliseconds that the next write of a node's holdings waits for its disk. */
  stall = 0;
  readonly #holdings = new Map<string, Holdings>();
  readonly #seams;

  constructor(seed: number) {
    const { clock } = this;
    const entropy = seededEntropy(`moves ${seed}`);
    this.random = new Random(seed);
    this.#seams = { clock, entropy, transport: memoryNetwork({ clock, entropy }) };
  }

  static async open(seed = 0, map: ShardMap = first, { hasWriter = false } = {}): Promise<Stage> {
    const stage = new Stage(seed);
    stage.hasWriter = hasWriter;
    for (const { id, nodes } of map.shards) for (const node of nodes) stage.disks.get(node)?.set(id, rowsOf(id));
    for (const name of names) await stage.start(name);
    return stage;
  }

  async start(id: string, build = ownBuild): Promise<void> {
    const network = this.#seams.transport;
    const transport: Transport = {
      dial: (...to) => network.dial(...to),
      listen: (at, options) => network.listen(at, { ...options, build }),
    };
    const write = async (next: Holdings): Promise<void> => {
      const { stall } = this;
      this.stall = 0;
      if (stall > 0) await new Promise<void>((resolve) => this.clock.after(stall, resolve));
      await this.#write(() => this.nodes.get(id) === node && this.#holdings.set(id, next));
    };
    const own = { id, transport, listen: `ws://${id}.test:1`, holdings: { found: this.#holdings.get(id), write } };
    const node: MemoryNode = await memoryNode({
      ...this.#seams,
      ...own,
      secret: Buffer.from(secret),
      scripts: {},
      module: this.#jobs(id, () => node),
    });
    this.nodes.set(id, node);
  }

  async kill(id: string, { wipe = false } = {}): Promise<void> {
    const node = this.nodes.get(id);
    this.nodes.delete(id);
    if (wipe) this.#holdings.delete(id);
    if (wipe) this.disks.get(id)?.clear();
    await node?.crash();
  }

  async service(shards?: ShardMap, { waits = true } = {}): Promise<Service> {
    const guardians = new SimulatedGuardians(this.#seams);
    const network = this.#seams.transport;
    const links: Link[] = [];
    let isDead = false;
    const dial: Transport['dial'] = async (...to) => {
      const link = isDead ? await new Promise<never>(() => undefined) : await network.dial(...to);
      links.push(link);
      return link;
    };
    const seams = { ...this.#seams, transport: { dial, listen: network.listen.bind(network) }, spawn: guardians.spawn };
    const nodes = names.map((id) => `ws://${id}.test:1`);
    const cluster = newCluster({ nodes, secret, ...(shards && { shards }) }, seams, () => () => undefined);
    if (waits) await this.run(cluster.whenUp(this.nodes.size));
    const crash = (): void => {
      isDead = true;
      for (const link of links) link.abort('crashed');
      for (const guardian of guardians.alive) guardian.coordinatorDied();
    };
    return { cluster, crash };
  }

  async run<T>(work: Promise<T>): Promise<T> {
    const state = { isOver: false };
    void Promise.allSettled([work]).then(() => (state.isOver = true));
    for (const end = this.clock.now() + 60_000; !state.isOver; await this.clock.pass(20))
      assert.ok(this.clock.now() < end, 'It hangs.');
    return work;
  }

  /** What a service does after each start. */
  async moveTo({ cluster }: Service, nodes: readonly string[], more: Partial<MoveOptions> = {}) {
    const plan = rebalance(await cluster.followShards(), nodes);
    return { plan, ...(await cluster.moveShards(plan, { ...jobs, ...more })) };
  }

  expectDisks({ map }: MovePlan): void {
    for (const [node, disk] of this.disks) {
      const own = map.shards.filter(({ nodes }) => nodes.includes(node));
      assert.deepEqual(disk, new Map(own.map(({ id }) => [id, rowsOf(id)])));
    }
  }

  wait(max: number): Promise<void> {
    return new Promise((resolve) => this.clock.after(this.random.int(max), resolve));
  }

  async #write(change: () => unknown): Promise<void> {
    this.onStep();
    await this.wait(4);
    change();
    this.onStep();
  }

  #jobs(id: string, life: () => MemoryNode): object {
    const disk = this.disks.get(id) as Map<unknown, string[]>;
    const write = (change: () => unknown): Promise<void> =>
      this.#write(() => this.nodes.get(id) === life() && change());
    const wait = (): Promise<void> => this.wait(12);
    const add = async (row: string, { shard }: JobContext): Promise<number | undefined> => {
      await this.wait(80);
      return disk.get(shard?.id)?.push(row);
    };
    return {
      ...(this.hasWriter && {
        add: job({ writes: 'commutative', run: add }),
        push: job({ writes: true, run: add }),
        put: job({ writes: 'commutative', run: async (row: string, ctx: JobContext) => (await add(row, ctx), row) }),
      }),
      ignore: async () => undefined,
      async *returnRows(_: unknown, { shard }: JobContext) {
        yield* [];
        return disk.get(shard?.id);
      },
      async *firstRow(_: unknown, { shard }: JobContext) {
        yield disk.get(shard?.id)?.[0];
      },
      async *read(_: unknown, { shard }: JobContext) {
        for (let at = 0; at < (disk.get(shard?.id)?.length ?? 0); at += 1) {
          yield disk.get(shard?.id)?.[at];
          await wait();
        }
      },
      async count(_: unknown, { shard }: JobContext) {
        await wait();
        return disk.get(shard?.id)?.length ?? 0;
      },
      byKey: (key: string, { cluster }: JobContext) =>
        (cluster as unknown as Cluster).call('count', undefined, { key }),
      parts: async (options: object, { cluster }: JobContext) =>
        (await (cluster as unknown as Cluster).all('count', undefined, options)).map(({ shard }) => shard),
      append: ({ rows }: { rows: string[] }, { shard }: JobContext) =>
        write(() => disk.set(shard?.id, [...(disk.get(shard?.id) ?? []), ...rows])),
      compact: ({ rows }: { rows: string[] }, { shard }: JobContext) =>
        write(() => disk.set(shard?.id, [...new Set([...(disk.get(shard?.id) ?? []), ...rows])])),
      drop: (_: unknown, { shard }: JobContext) => write(() => disk.delete(shard?.id)),
    };
  }
}

async function read({ cluster }: Service): Promise<string[]> {
  return (await cluster.scatter<string>('read').toArray()).sort();
}

/** The mover crashes at this step, and two others go on at once. Returns whether there was such a step. */
async function crashAt(step: number, seed: number, alsoNodes: boolean): Promise<boolean> {
  const stage = await Stage.open(seed);
  const { random } = stage;
  const [mover, reader, sleeper] = [await stage.service(first), await stage.service(first), await stage.service(first)];
  const target = random.pick([
    ['c', 'd'],
    ['b', 'c', 'd'],
  ]);
  const state = { steps: 0, isOver: false };
  const crashed = new Promise<void>((resolve) => {
    stage.onStep = () => {
      for (const { id } of first.shards)
        assert.ok([...stage.disks.values()].some((disk) => disk.get(id)?.length === 3));
      if ((state.steps += 1) === step) resolve(mover.crash());
    };
  });
  const query = async (): Promise<void> => {
    if (random.chance(0.5)) return assert.deepEqual(await read(reader), everything);
    assert.deepEqual(
      (await reader.cluster.all('count')).map(({ value }) => value),
      [3, 3, 3],
    );
  };
  const reading = (async () => {
    while (!state.isOver) {
      await query().catch((error: unknown) => assert.ok(alsoNodes && error instanceof ClusterError, error as Error));
      await stage.wait(alsoNodes ? 200 : 40);
    }
  })();
  reading.catch(() => undefined);
  await stage.run(Promise.race([crashed, stage.moveTo(mover, target)]));
  const hasCrashed = state.steps >= step;
  if (alsoNodes) {
    const victim = random.pick(names);
    await stage.kill(victim);
    await stage.start(victim);
  }
  const others = [await stage.service(first), await stage.service(first)];
  const goals = [target, random.pick([target, ['a', 'd']])];
  const ends = await stage.run(Promise.allSettled(others.map((other, i) => stage.moveTo(other, goals[i] ?? []))));
  for (const end of ends)
    if (end.status === 'rejected') assert.equal((end.reason as ClusterError).detail, 'outdated', end.reason as Error);
  const last = await stage.run(stage.moveTo(others[0] as Service, target));
  state.isOver = true;
  await stage.run(reading);
  stage.expectDisks(last.plan);
  if (alsoNodes) await stage.run(sleeper.cluster.whenUp(names.length));
  assert.deepEqual(await stage.run(read(sleeper)), everything);
  return hasCrashed;
}

describe('Shards that move', () => {
  it('give whole answers whenever the mover crashes, and other movers finish its work', async () => {
    const stride = rounds(1) > 1 ? 1 : 19; // The long run tries every step.
    let step = 1;
    while (await crashAt(step, step, false)) step += stride;
    expect(step).toBeGreaterThan(60);
  }, 600_000);

  it('give whole answers or errors if a node crashes with the mover', async () => {
    for (let seed = 0; seed < rounds(3, 2); seed += 1)
      await expect(crashAt(1 + ((seed * 23) % 60), seed, true)).resolves.toBe(true);
  }, 120_000);

  it('are not dropped under a reader that pauses', async () => {
    const stage = await Stage.open();
    const [mover, reader] = [await stage.service(first), await stage.service(first)];
    const rows = reader.cluster.scatter<string>('read');
    const slow = new Promise<void>((resolve) => stage.clock.after(2_000, resolve));
    const wait = stage.wait.bind(stage);
    let held = 0;
    stage.wait = (max) => ((held += 1) === 1 ? slow : wait(max));
    await stage.clock.pass(50);
    const steps = new Set<string>();
    await stage.run(stage.moveTo(mover, ['c', 'd'], { onProgress: ({ step }) => steps.add(step) }));
    expect((await stage.run(rows.toArray())).sort()).toEqual(everything);
    expect(steps).toEqual(new Set(['copy', 'switch', 'wait', 'drop']));
  });

  it('keep whole copies after an abort', async () => {
    const stage = await Stage.open();
    const [mover, abort] = [await stage.service(first), new AbortController()];
    const more = {
      concurrency: 1,
      signal: abort.signal,
      onProgress: ({ done }: { done: number }) => done === 4 && abort.abort(),
    };
    await expect(stage.run(stage.moveTo(mover, ['c', 'd'], more))).rejects.toMatchObject({ code: 'cancelled' });
    expect(await stage.run(stage.moveTo(mover, ['c', 'd']))).toMatchObject({ copied: 2, dropped: 6, left: [] });
  });

  it('arrive although a node needs half a minute to flush an order', async () => {
    const stage = await Stage.open();
    const mover = await stage.service(first);
    stage.stall = 30_000;
    const { plan, ...result } = await stage.run(stage.moveTo(mover, ['a', 'c']));
    expect([stage.stall, result.left]).toEqual([0, []]);
    stage.expectDisks(plan);
  });

  it('replace a lost node, and leave it when it returns', async () => {
    const stage = await Stage.open();
    const [mover, follower] = [await stage.service(first), await stage.service(first)];
    await stage.run(follower.cluster.followShards());
    await stage.run(stage.moveTo(mover, ['a', 'b']));
    await stage.kill('a');
    const { plan, ...result } = await stage.run(stage.moveTo(mover, ['b', 'c']));
    expect(result).toEqual({ copied: 3, dropped: 0, left: ['a'] });
    await stage.clock.pass(3_000);
    expect(follower.cluster.shards).toEqual(plan.map.shards);
    await stage.start('a');
    const late = await stage.service();
    expect(await stage.run(stage.moveTo(late, ['b', 'c']))).toMatchObject({ copied: 0, dropped: 3 });
    stage.expectDisks(plan);
  });

  it('are not read from a node that has come back empty, and return to it', async () => {
    const stage = await Stage.open();
    await stage.run(stage.moveTo(await stage.service(first), ['a', 'b']));
    await stage.kill('a', { wipe: true });
    await stage.start('a');
    const service = await stage.service();
    await stage.run(service.cluster.followShards());
    expect(await stage.run(read(service))).toEqual(everything);
    stage.expectDisks((await stage.run(stage.moveTo(service, ['a', 'b']))).plan);
  });

  it('are an error without a replica, until they are loaded again', async () => {
    const map = {
      version: 1,
      shards: [
        { id: 1, nodes: ['a'] },
        { id: '1', nodes: ['b'] },
      ],
    };
    const stage = await Stage.open(0, map);
    const mover = await stage.service(map);
    await stage.run(stage.moveTo(mover, ['a', 'b']));
    await stage.kill('a', { wipe: true });
    await expect(stage.run(stage.moveTo(mover, ['b', 'c']))).rejects.toMatchObject({ code: 'incomplete', shard: 1 });
    stage.disks.get('c')?.set(1, rowsOf(1));
    stage.expectDisks((await stage.run(stage.moveTo(mover, ['b', 'c'], { loaded: [1] }))).plan);
    expect(await stage.run(mover.cluster.call('count', undefined, { shard: 1 }))).toBe(3);
  });

  it('begin again with another source if one fails in the middle', async () => {
    const stage = await Stage.open();
    const onProgress = ({ rows = 0 }): void => void (rows > 0 && stage.kill('a', { wipe: true }));
    const { plan, left } = await stage.run(stage.moveTo(await stage.service(first), ['c', 'd'], { onProgress }));
    stage.expectDisks(plan);
    expect(left).toEqual(['a']);
  });

  it('may be split, after which only a service that does not follow gets an error, once', async () => {
    const stage = await Stage.open();
    const [mover, old] = [await stage.service(first), await stage.service(first)];
    await stage.run(stage.moveTo(mover, ['a', 'b']));
    const follower = await stage.service(first);
    await stage.run(follower.cluster.followShards());
    const split = splitShard(first, first.shards[0]?.id ?? '');
    for (const node of ['a', 'b']) for (const { id } of split.shards) stage.disks.get(node)?.set(id, rowsOf(id));
    await stage.run(mover.cluster.moveShards(rebalance(split, names), jobs));
    expect(await stage.run(read(follower))).toEqual(split.shards.flatMap(({ id }) => rowsOf(id)));
    await expect(stage.run(read(old))).rejects.toThrow(/no whole replica/);
    expect(await stage.run(read(old))).toEqual(split.shards.flatMap(({ id }) => rowsOf(id)));
  });

  it('may be split by the first move, and are answered whole until it has switched', async () => {
    const stage = await Stage.open();
    const mover = await stage.service(first);
    const split = splitShard(first, first.shards[0]?.id ?? '');
    for (const node of ['a', 'b']) for (const { id } of split.shards) stage.disks.get(node)?.set(id, rowsOf(id));
    const [plan, stop] = [rebalance(split, names), new AbortController()];
    const stopped = mover.cluster.moveShards(plan, { ...jobs, signal: stop.signal, onProgress: () => stop.abort() });
    await expect(stage.run(stopped)).rejects.toMatchObject({ code: 'cancelled' });
    expect(await stage.run(read(mover))).toEqual(everything);
    await stage.run(mover.cluster.moveShards(plan, jobs));
    expect(await stage.run(read(mover))).toEqual(split.shards.flatMap(({ id }) => rowsOf(id)));
    await expect(stage.run(read(await stage.service(first)))).rejects.toThrow(/no whole replica/);
  });

  it('may be split under services that follow, also if most nodes have no shards', async () => {
    const map = ring({ shards: 1, nodes: ['a'] });
    const stage = await Stage.open(0, map);
    const mover = await stage.service(map);
    await stage.run(stage.moveTo(mover, ['a']));
    // Each is at another point of its round through the nodes.
    const followers: Service[] = [];
    while (followers.length < names.length) {
      const follower = await stage.service(map);
      followers.push(follower);
      await stage.run(follower.cluster.followShards());
      await stage.clock.pass(1_000);
    }
    const split = splitShard(map, map.shards[0]?.id ?? '');
    for (const { id } of split.shards) stage.disks.get('a')?.set(id, rowsOf(id));
    await stage.run(mover.cluster.moveShards(rebalance(split, ['a']), jobs));
    const rows = split.shards.flatMap(({ id }) => rowsOf(id));
    expect(await stage.run(Promise.all(followers.map(read)))).toEqual(followers.map(() => rows));
  });

  it.each([{}, { over: 'shards' }])(
    'are asked by a queued job as soon as the first map is stored, and not guessed before: %j',
    async (options) => {
      const stage = await Stage.open();
      const [mover, { cluster: runner }] = [await stage.service(first), await stage.service()];
      new DirectCasts(runner).followShards();
      expect(await stage.run(runner.call('parts', { over: 'nodes' }))).toEqual(names);
      await expect(stage.run(runner.call('parts', options))).rejects.toThrow('no node that is up has one');
      await stage.run(stage.moveTo(mover, ['a', 'b']));
      expect(await stage.run(runner.call('parts', options))).toEqual(first.shards.map(({ id }) => id));
    },
  );

  it('are found by key from a queued job once the map is stored, and not guessed before', async () => {
    const stage = await Stage.open();
    const [mover, { cluster: runner }] = [await stage.service(first), await stage.service()];
    new DirectCasts(runner).followShards();
    await expect(stage.run(runner.call('byKey', 'Kyoto'))).rejects.toThrow('no node that is up has one');
    await stage.run(stage.moveTo(mover, ['a', 'b']));
    const expected = await stage.run(mover.cluster.call('count', undefined, { key: 'Kyoto' }));
    expect(await stage.run(runner.call('byKey', 'Kyoto'))).toEqual(expected);
  });

  it('need a map, a current plan, known jobs and all nodes of the new map', async () => {
    const stage = await Stage.open();
    const { cluster } = await stage.service();
    const move = (nodes: string[], more = {}) =>
      stage.run(cluster.moveShards(rebalance(first, nodes), { ...jobs, ...more }));
    await expect(stage.run(cluster.followShards())).rejects.toThrow(/pass `shards` to connect/);
    await expect(move(names, { drop: undefined })).rejects.toThrow(/needs the option drop/);
    await expect(move(names, { import: 'apend' })).rejects.toMatchObject({ code: 'unknown_job' });
    await expect(move(['a', 'z'])).rejects.toThrow(/no node "z"/);
    await move(['a', 'c']);
    await expect(move(['a', 'd'])).rejects.toThrow(/Plan again/);
  });
});

describe('The only replica of a shard', () => {
  const single = { version: 1, shards: [{ id: 0, nodes: ['a'] }] };

  it.each([
    [{ import: 'ignore' }, /has 0 of 9 rows or bytes/],
    [{ export: 'returnRows' }, /yield it instead/],
    [{ export: 'firstRow', check: 'count' }, /gives 1, but 3 at the source/],
    [{ check: 'ignore' }, /returns nothing/],
  ])('stays, and takes writes again, if its copy with %o fails the check', async (options, why) => {
    const stage = await Stage.open(0, single, { hasWriter: true });
    const service = await stage.service(single);
    await expect(stage.run(stage.moveTo(service, ['b'], options))).rejects.toThrow(why);
    await stage.run(service.cluster.call('add', 'new', { shard: 0 }));
    await stage.run(stage.moveTo(service, ['b'], { check: 'count' }));
    expect(stage.disks.get('b')?.get(0)).toEqual([...rowsOf(0), 'new']);
  });

  it('moves without a check if its import compacts it, but not if nothing arrives', async () => {
    const stage = await Stage.open(0, single);
    const service = await stage.service(single);
    stage.disks
      .get('a')
      ?.get(0)
      ?.push(...rowsOf(0));
    await expect(stage.run(stage.moveTo(service, ['b'], { import: 'ignore' }))).rejects.toThrow(/has 0 of/);
    stage.expectDisks((await stage.run(stage.moveTo(service, ['b'], { import: 'compact' }))).plan);
  });

  it.each([8, 16, 22, 28, 34, 38, 42, 46])(
    'keeps every acknowledged write if the mover crashes at step %i',
    async (step) => {
      const stage = await Stage.open(step, single, { hasWriter: true });
      const [mover, writer] = [await stage.service(single), await stage.service(single)];
      const state = { steps: 0, isOver: false };
      const acknowledged = rowsOf(0);
      const add = (row: string) => writer.cluster.call('add', row, { shard: 0 }).then(() => acknowledged.push(row));
      const writing = (async () => {
        for (let row = 0; !state.isOver; row += 1)
          await add(`w${row}`).catch(({ code }: ClusterError) => (assert.equal(code, 'unavailable'), stage.wait(20)));
      })();
      const crashed = new Promise(
        (resolve) => (stage.onStep = () => void (++state.steps === step && resolve(mover.crash()))),
      );
      await stage.run(Promise.race([crashed, stage.moveTo(mover, ['b'])]));
      await stage.clock.pass(200);
      await stage.run(stage.moveTo(await stage.service(single), ['b']));
      state.isOver = true;
      await stage.run(writing.then(() => add('last')));
      expect(await stage.run(read(writer))).toEqual(acknowledged.sort());
    },
  );

  it('is not left out if it was added to a plain list after a move', async () => {
    const longer = { version: 1, shards: [...single.shards, { id: 1, nodes: ['a'] }] };
    const stage = await Stage.open(0, longer);
    await stage.run(stage.moveTo(await stage.service(single), ['b']));
    expect(await stage.run((await stage.service(longer)).cluster.followShards())).toEqual(longer);
  });

  it.each([1, 2])('is not left out if only the own map of version %i has it', async (version) => {
    const newer = { version, shards: [...single.shards, { id: 1, nodes: ['a'] }] };
    const stage = await Stage.open(0, newer);
    await stage.run(stage.moveTo(await stage.service(single), ['a']));
    const service = await stage.service(newer);
    expect(await stage.run(service.cluster.followShards())).toEqual(newer);
    await expect(stage.run(read(service))).rejects.toThrow(/not in the stored shard map/);
    const map = { ...newer, version: 2 };
    await stage.run(service.cluster.moveShards({ from: map, map, moves: [] }, jobs));
    expect(await stage.run(read(service))).toEqual([0, 1].flatMap(rowsOf));
  });
});

it('A write reaches all replicas of its shard, or is refused', async () => {
  const nodes = ['a', 'b', 'c'];
  const map = { version: 1, shards: [{ id: 0, nodes }] };
  const stage = await Stage.open(0, map, { hasWriter: true });
  const { cluster } = await stage.service(map);
  await expect(stage.run(cluster.call('add', 'x', { shard: 0 }))).rejects.toThrow(/every replica/);
  await expect(stage.run(cluster.all('add', 'x'))).rejects.toThrow(/every replica/);
  await expect(stage.run(cluster.quorum('add', 'x', { shard: 0, copies: 2 }))).rejects.toThrow(/every replica/);
  expect(await stage.run(cluster.quorum('add', 'new', { shard: 0 }))).toMatchObject({ agreed: 3 });
  for (const node of nodes) expect(stage.disks.get(node)?.get(0)).toEqual([...rowsOf(0), 'new']);
});

describe('The replicas of a shard that is written', () => {
  const mapAt = (...nodes: string[]): ShardMap => ({ version: nodes.length, shards: [{ id: 0, nodes }] });
  const [two, three] = [mapAt('a', 'b'), mapAt('a', 'b', 'c')];

  it('refuse a write whose order may matter', async () => {
    const stage = await Stage.open(0, two, { hasWriter: true });
    const { cluster } = await stage.service(two);
    await expect(stage.run(cluster.quorum('push', 'x', { shard: 0 }))).rejects.toThrow(/writes: 'commutative'/);
    stage.expectDisks({ from: two, map: two, moves: [] });
  });

  it.each([true, false])('are all loaded by a map with keys (nodes are up: %s)', async (waits) => {
    const stage = await Stage.open(0, first, { hasWriter: true });
    const { cluster } = await stage.service(first, { waits });
    const rows = ['u', 'v', 'w', 'x', 'y', 'z'];
    expect(await stage.run(cluster.map('put', rows, { key: String }).toArray())).toEqual(rows);
    for (const node of ['a', 'b'])
      expect([...(stage.disks.get(node)?.values() ?? [])].flat().sort()).toEqual([...everything, ...rows]);
  });

  it('must all give the same answer', async () => {
    const stage = await Stage.open(0, three, { hasWriter: true });
    const { cluster } = await stage.service(three);
    stage.disks.get('c')?.get(0)?.pop();
    await expect(stage.run(cluster.quorum('add', 'x', { shard: 0 }))).rejects.toHaveProperty('replies.length', 3);
  });

  it.each([mapAt('a'), two, mapAt('a', 'd')])('all get the write of a service that still has %j', async (from) => {
    const stage = await Stage.open(0, from, { hasWriter: true });
    const [mover, { cluster }, caller] = [
      await stage.service(from),
      await stage.service(from),
      await stage.service(from),
    ];
    await stage.run(mover.cluster.moveShards({ from, map: three, moves: [] }, jobs));
    await expect(stage.run(caller.cluster.call('add', 'y', { shard: 0 }))).rejects.toThrow(/every replica/);
    expect(await stage.run(cluster.quorum('add', 'x', { shard: 0 }))).toMatchObject({ agreed: 3, value: 4 });
  });
});

it('A stored map replaces a plain list from before a split, unless that has a new shard', async () => {
  const listOf = (version: number, ...ids: number[]) => ({ version, shards: ids.map((id) => ({ id, nodes: ['a'] })) });
  const [old, longer, map] = [listOf(1, 1), listOf(1, 1, 2), listOf(2, 10, 11)];
  const stage = await Stage.open(0, map);
  const { cluster } = await stage.service(old);
  for (let move = 0; move < 2; move++) await stage.run(cluster.moveShards({ from: map, map, moves: [] }, jobs));
  expect(await stage.run((await stage.service(old)).cluster.followShards())).toEqual(map);
  expect(await stage.run((await stage.service(longer)).cluster.followShards())).toEqual(longer);
});
