import { deepStrictEqual as same } from 'node:assert';
import { pause } from '@muster/base';
import type { BatchClient } from '../../src/client.ts';
import { BatchMeta } from '../../src/meta.ts';
import * as consuming from './consuming.ts';
import * as model from './model.ts';
import * as producing from './producing.ts';
import { names, World, type Name, type Scene, type Site, type Step } from './world.ts';

const checkpointNames = ['v1', 'v1.1', 'v2'];

const checkpoint: Step = ({ world, site, batches }) => {
  const [name, isRemoved] = [world.pick(...checkpointNames), world.below(4) === 0];
  return async () => {
    world.say(isRemoved ? 'removeCheckpoint' : 'checkpoint', name);
    if (isRemoved) same(await batches.removeCheckpoint(world.storage, name), world.checkpoints.delete(name));
    else {
      await batches.checkpoint(world.storage, name);
      world.checkpoints.set(name, structuredClone(site.tables));
      same((await batches.status()).checkpoint?.name, name);
    }
    const listed = await batches.checkpoints(world.storage);
    same(listed.map((one) => one.name).sort(), [...world.checkpoints.keys()].sort());
  };
};

const restore: Step = ({ world, batches, table }) => {
  const name = world.pick(...checkpointNames);
  return async () => {
    world.say('restore', name);
    const saved = world.checkpoints.get(name);
    if (saved === undefined || table.rows.size > 0)
      await world.expect(['bad_request'], batches.restore(world.storage, name));
    if (saved === undefined || world.sites.length === 3) return;
    const site = await world.newSite();
    await site.clients[0]?.restore(world.storage, name);
    site.tables = structuredClone(saved);
    await world.addClient(site);
    await world.endAllLeases(); // Some of that time may be over already.
  };
};

const endLeases: Step =
  ({ world }) =>
  () => {
    world.say('all leases end');
    return world.endAllLeases();
  };

const replaceClient: Step =
  ({ world, site }) =>
  async () => {
    world.say('another client');
    await world.addClient(site);
    // Its claims are still used, so it is not closed.
    if (site.clients.length > 3) site.clients.shift();
  };

/** Neither changes what anybody reads. */
const tidy: Step = (scene) => {
  const call = scene.world.pick('sweep', 'sweep', 'settle');
  return async () => {
    scene.world.say(call);
    await scene.batches[call]();
    await producing.compareCells(scene, ['a']);
  };
};

const closeClient: Step = ({ world, site, partition }) => {
  let own: BatchClient | undefined;
  return async () => {
    world.say('a client is closed');
    if (own === undefined) await world.addClient(site);
    own ??= site.clients.pop() as BatchClient;
    await own.close();
    await world.expect(['closed'], own.put({ a: [0] }, { partition }));
  };
};

/** Each step, and how often it comes. */
const steps: readonly Step[] = (
  [
    [producing.open, 3],
    [producing.put, 12],
    [producing.putColumn, 4],
    [producing.reserve, 2],
    [producing.releaseRoom, 1],
    [producing.list, 3],
    [producing.clear, 3],
    [producing.finish, 2],
    [producing.removePartition, 1],
    [producing.keys, 3],
    [consuming.claim, 8],
    [consuming.sample, 3],
    [consuming.ranks, 5],
    [consuming.claimPut, 6],
    [consuming.settle, 10],
    [consuming.unclearRows, 1],
    [consuming.extend, 2],
    [consuming.reset, 3],
    [consuming.retry, 2],
    [consuming.stream, 3],
    [consuming.stage, 3],
    [checkpoint, 2],
    [restore, 2],
    [endLeases, 1],
    [replaceClient, 1],
    [closeClient, 1],
    [tidy, 2],
  ] as const
).flatMap(([step, weight]) => Array.from({ length: weight }, () => step));

const sceneOf = (world: World, site: Site, partition: Name): Scene => {
  return { world, site, partition, batches: world.pick(...site.clients), table: site.tables[partition] };
};

async function compareStatus(world: World, { clients, tables }: Site): Promise<void> {
  const batches = clients[0] as BatchClient;
  let status = await batches.status();
  if (status.puts > 0) {
    // A put whose first answer was lost ends after a minute.
    await pause(61_000, { clock: world.clock });
    status = await batches.status();
  }
  same(status.puts, 0);
  for (const name of names) {
    const { rows = 0, writing = 0, isFinished = false, columns = [], tasks = {} } = status.partitions[name] ?? {};
    const plain = Object.entries(tasks).map(([task, { ready, claimed, done, setAside }]) => {
      return [task, { ready, claimed, done, setAside: consuming.plainAside(setAside) }] as const;
    });
    const types = new Map(columns.map((column) => [column.name, column.type]));
    const got = { rows, writing, isFinished, types, tasks: Object.fromEntries(plain) };
    same({ [name]: got }, { [name]: model.status(tables[name]) });
  }
}

async function takeStep(world: World): Promise<void> {
  const site = world.pick(...world.sites, world.sites.at(-1) as Site);
  const scene = sceneOf(world, site, world.pick('main', 'main', 'main', 'side'));
  const call = world.pick(...steps)(scene);
  for (let left = world.pick(1, 1, 1, 2); left > 0; left -= 1) {
    world.history.push(`catalog ${world.sites.indexOf(site)}, ${scene.partition}:`);
    world.isRough = world.below(2) === 0;
    const kill = async (): Promise<void> => {
      await pause(1 + world.below(30), { clock: world.clock });
      if (!world.isRough) return;
      world.say('  the catalog is killed');
      site.catalog.kill();
      await pause(world.below(50), { clock: world.clock });
      site.catalog.start();
    };
    await Promise.all([call(), world.below(3) === 0 && kill()]);
    world.isRough = false;
    if (world.below(8) === 0) site.catalog.shorten();
    await compareStatus(world, site);
  }
}

/** Every catalog still has its cells. When they and the checkpoints are removed, only marks stay. */
async function compareStorage(world: World): Promise<void> {
  for (const [at, site] of world.sites.entries())
    for (const name of names) {
      world.history.push(`at the end, catalog ${at}, ${name}:`);
      const scene = sceneOf(world, site, name);
      await compareStatus(world, site);
      for (const column of ['a', 'b', 'c', 'group']) await producing.compareCells(scene, [column]);
      await world.pick(producing.removePartition, clearAll)(scene)();
      for (const each of checkpointNames) await scene.batches.removeCheckpoint(world.storage, each);
    }
  await pause(200_000, { clock: world.clock }); // Clients sweep by themselves.
  same(
    [...world.objects.keys()].filter((name) => !name.endsWith('.mark')),
    [],
  );
}

const clearAll: Step =
  ({ batches, partition, table }) =>
  async () => {
    const rows = [...table.rows.keys()];
    await batches.clear({ partition, rows: BatchMeta.runs(rows) });
    model.clear(table, rows);
  };

/** Runs the program of a seed. Returns its calls up to the first difference from the model, if there is one. */
export async function differenceOf(seed: number): Promise<string | undefined> {
  const world = new World(seed);
  try {
    await world.within(world.newSite().then((site) => world.addClient(site)));
    const main = sceneOf(world, world.sites[0] as Site, 'main');
    if (world.below(3) > 0) await world.within(producing.open(main)());
    for (let left = 20 + world.below(80); left > 0; left -= 1) await world.within(takeStep(world));
    await world.within(compareStorage(world));
    return undefined;
  } catch (error) {
    return [...world.history, error instanceof Error ? error.stack : String(error)].join('\n');
  }
}
