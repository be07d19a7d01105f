import { FragileLogs, overriding } from '../../../../../tools/testkit/src/scripted/fragile-logs.ts';
import { NodeDisk } from '../../../../../tools/testkit/src/scripted/node-disk.ts';
import { describe, expect, it } from 'vitest';
import { all, DiskScene, keys } from '../../../../../packages/coordinator/test/disk-scene.ts';
import { told } from '../../../../../packages/coordinator/test/durable-scene.ts';
import type { Cluster } from '../../../../../packages/muster/src/cluster/cluster.ts';

const countOn = async (scene: DiskScene, id: string) => (await scene.disk(id).logs.list?.('account/'))?.length;
const refusals = (text: string): unknown[] => keys.map(() => expect.stringContaining(text) as unknown);

async function backUp(scene: DiskScene, id: string): Promise<() => Promise<void>> {
  const [disk, copy] = [scene.disk(id), NodeDisk.emptyLogs()];
  for (const name of (await disk.logs.list?.('')) ?? [])
    for await (const { value } of disk.logs.open(name).read()) await copy.open(name).append([value]);
  return () => ((disk.logs = copy), scene.start(id));
}

function startWith(scene: DiskScene, id: string, logs: NodeDisk['logs']): Promise<void> {
  Object.assign(scene.disk(id), { earlier: scene.disk(id).logs, logs });
  return scene.start(id);
}

/** No log arrives at the node until the result is called. */
function refuseArrivals(disk: NodeDisk): () => void {
  const real = disk.logs;
  let broken: object = { append: () => Promise.reject(new Error('the disk fails')) };
  disk.logs = overriding(real, {
    open: (name: string) => overriding(real.open(name), name.startsWith('/arriving/') ? broken : {}),
  });
  return () => void (broken = {});
}

/** The node restarts with a disk that reads nothing for so long. */
async function restartSlowly(scene: DiskScene, id: string, ms: number): Promise<void> {
  await scene.stop(id);
  const real = scene.disk(id).logs;
  const ready = new Promise<void>((resolve) => void scene.world.clock.after(ms, resolve));
  const slow = (log: ReturnType<typeof real.open>) =>
    overriding(log, {
      async *read(...range: Parameters<typeof log.read>) {
        await ready;
        yield* log.read(...range);
      },
    });
  scene.disk(id).logs = overriding(real, { open: (name: string) => slow(real.open(name)) });
  await scene.start(id);
}

/** Deposits in old and new accounts all the time. Returns the errors and the wrong balances. */
async function underLoad({ world }: DiskScene, services: Cluster[], work: () => Promise<unknown>): Promise<unknown[]> {
  const [wrong, over] = [[] as unknown[], new AbortController()];
  const loops = [...keys, 'new'].map(async (key, at) => {
    for (let n = 2; !over.signal.aborted; n += 1) {
      const [name, expected] = key === 'new' ? [`new ${n}`, 1] : [key, n];
      const balance = await services[n % services.length]?.actor('account', name).call('deposit', 1).catch(told);
      if (balance !== expected) return void wrong.push([name, expected, balance]);
      await new Promise<void>((resolve) => void world.clock.after(3 + at * at, resolve));
    }
  });
  await work();
  over.abort();
  await world.run(Promise.all(loops));
  return wrong;
}

describe('A node with a restored backup', () => {
  it('hides no log that has left it since, also after an operator has accepted it', async () => {
    const scene = await DiskScene.with('ab');
    const restore = await backUp(scene, 'b');
    const cluster = await scene.array('ab');
    await scene.drain('b');
    await scene.deposit(cluster);
    await restore();
    await scene.expectBalances('ab', 3);
    expect(await scene.operate('ab', (admin) => admin.list())).toMatchObject([
      { state: 'present' },
      { state: 'restored' },
    ]);
    expect(await scene.operate('ab', (admin) => admin.accept('b'))).toBe(true);
    await scene.expectBalances('ab', 4);
  });

  it('runs no actor on its old log while a slow node takes 8 s to say that the log has left', async () => {
    const scene = await DiskScene.with('ab');
    const restore = await backUp(scene, 'b');
    const cluster = await scene.array('ab');
    await scene.drain('b');
    await scene.deposit(cluster);
    await scene.world.run(cluster.close());
    await restartSlowly(scene, 'a', 8_000);
    await restore();
    expect(await scene.deposit(await scene.listing('ab'))).toEqual(all(3));
  });

  it('begins no actor anew whose log has arrived since, until an operator accepts that', async () => {
    const scene = await DiskScene.with('ab');
    const restore = await backUp(scene, 'a');
    const cluster = await scene.array('ab');
    await scene.drain('b');
    await scene.world.run(cluster.close());
    await scene.stop('a');
    await scene.start('b').then(restore);
    expect(await scene.deposit(await scene.array('ab'))).toEqual(refusals('muster actors accept a'));
    await scene.operate('ab', (admin) => admin.accept('a'));
    expect(new Set(await scene.deposit(await scene.array('ab')))).toEqual(new Set([1, 2]));
  });
});

describe('A drain', () => {
  it('lets new actors begin at once, also for a service that starts while the node is away', async () => {
    const scene = await DiskScene.with('ab');
    const first = await scene.array('ab');
    await scene.drain('b');
    for (const [at, cluster] of [first, await scene.array('ab', { minNodes: 1 })].entries())
      expect(await scene.world.run(cluster.actor('account', `new ${at}`).call('deposit', 1, { timeout: 1_500 }))).toBe(
        1,
      );
  });

  it('waits for a node that restarts, and tries again while that fails', async () => {
    const scene = await DiskScene.with('ab');
    const { world } = scene;
    await scene.array('ab');
    await scene.drain('a');
    const drained = world.nodes
      .get('b')
      ?.agent.drain(30_000)
      .then(() => world.nodes.get('b')?.close());
    await world.clock.pass(3_000);
    world.clock.after(8_000, refuseArrivals(scene.disk('a')));
    await scene.start('a');
    await world.run(Promise.resolve(drained));
    expect(await scene.deposit(await scene.listing('a'))).toEqual(all(2));
  });
});

describe('A node that starts with a shared store', () => {
  it('brings its logs along, which no other node begins anew before', async () => {
    const [scene, { store }] = [await DiskScene.with('ab'), new FragileLogs()];
    const cluster = await scene.array('ab');
    await scene.drain('a');
    await scene.world.run(cluster.close());
    await scene.stop('b');
    await startWith(scene, 'a', store);
    expect(await scene.deposit(await scene.listing('a'))).toEqual(refusals('may be on b'));
    await startWith(scene, 'b', store);
    await scene.expectBalances('ab', 2);
  });

  it('brings logs along that had begun to leave, and is missed while no other node has that store', async () => {
    const scene = await DiskScene.with('a');
    refuseArrivals(scene.disk('b'));
    await scene.start('b');
    await scene.array('ab');
    await scene.drain('a', 200);
    await startWith(scene, 'a', new FragileLogs().store);
    await scene.expectBalances('ab', 2);
    await scene.stop('a');
    expect(await scene.deposit(await scene.listing('b'))).toEqual(refusals('may be on a'));
  });
});

it('An operator spreads idle actors over a new node, also those with large logs', async () => {
  const scene = await DiskScene.with('a');
  const cluster = await scene.array('a');
  for (const key of keys.slice(6))
    await scene.world.run(cluster.actor('account', key).call('deposit', ' '.repeat(40_000)));
  await scene.start('b');
  const moved = await countOn(await DiskScene.with('ab'), 'b');
  expect(await scene.operate('ab', (admin) => admin.rebalance())).toEqual({ moved, stayed: [] });
  expect(await countOn(scene, 'b')).toBe(moved);
});

it('No caller sees an error in a rolling restart, a rebalancing, and the move to a shared store', async () => {
  const [scene, { store }] = [await DiskScene.with('ab'), new FragileLogs()];
  const services = [await scene.array('ab'), await scene.listing('ab')];
  const roll = async (start: (id: string) => Promise<void>): Promise<void> => {
    for (const id of 'ab') {
      await scene.drain(id).then(() => start(id));
      await scene.world.clock.pass(200);
      await scene.world.run(Promise.all(services.map((service) => service.whenUp(2))));
    }
  };
  const wrong = await underLoad(scene, services, async () => {
    await roll((id) => scene.start(id));
    expect((await scene.operate('ab', (admin) => admin.rebalance())).moved).toBeGreaterThan(0);
    await roll((id) => startWith(scene, id, store));
    await scene.world.clock.pass(200);
  });
  expect(wrong).toEqual([]);
});

it('No message fails if each node drains before the service has reached the one that has just restarted', async () => {
  const scene = await DiskScene.with('ab');
  const wrong = await underLoad(scene, [await scene.array('ab')], async () => {
    for (const id of 'abab') {
      await scene.drain(id);
      await scene.world.clock.pass(400);
      await scene.start(id);
    }
  });
  expect(wrong).toEqual([]);
});
