import { overriding } from '../../../../../tools/testkit/src/scripted/fragile-logs.ts';
import { describe, expect, it } from 'vitest';
import { all, DiskScene, keys } from '../../../../../packages/coordinator/test/disk-scene.ts';

/** Runs a node whose disk does not do one thing, as if the node were killed just before. */
async function whileFailing(scene: DiskScene, id: string, what: 'remove' | 'arrive', work: () => Promise<void>) {
  const disk = scene.disk(id);
  const real = disk.logs;
  const refuse = (): Promise<never> => Promise.reject(new Error('killed'));
  const remove = (name: string) => (name.startsWith('account/') ? refuse() : real.remove(name));
  const open = (name: string) => overriding(real.open(name), name.startsWith('/arriving/') ? { append: refuse } : {});
  disk.logs = overriding(real, what === 'remove' ? { remove } : { open });
  await scene.start(id);
  await work();
  disk.logs = real;
}

async function drain(scene: DiskScene, id: string, ids: string): Promise<void> {
  const cluster = await scene.array(ids);
  await scene.drain(id, 1_000);
  await scene.world.run(cluster.close());
}

/** Node a is away, and has kept copies with 1. On b, the accounts have 2. */
async function leaveCopies(): Promise<DiskScene> {
  const scene = await DiskScene.with('a');
  await scene.stop('a');
  await scene.start('b');
  await whileFailing(scene, 'a', 'remove', () => drain(scene, 'a', 'ab'));
  await scene.expectBalances('b', 2);
  return scene;
}

/** The logs of a node begin to leave for z, and do not arrive. All three nodes run afterwards. */
async function cutDrain(scene: DiskScene, id: string): Promise<void> {
  await whileFailing(scene, 'z', 'arrive', () => drain(scene, id, `${id}z`));
  await scene.stop('z');
  await scene.start(`a${id}z`);
}

async function namesOn(scene: DiskScene, id: string): Promise<string[]> {
  return ((await scene.disk(id).logs.list?.('')) ?? []).filter((name) => name.includes('account/'));
}

describe('The copy of a log that a node has kept although the log has arrived elsewhere', () => {
  it('does not replace the log when that has begun to leave too', async () => {
    const scene = await leaveCopies();
    await cutDrain(scene, 'b');
    expect(await scene.deposit(await scene.listing('abz'))).toEqual(all(3));
  });

  it('does not replace a log that has moved on, when the node in between has left for good', async () => {
    const scene = await leaveCopies();
    await scene.start('c');
    await drain(scene, 'b', 'bc');
    await cutDrain(scene, 'c');
    expect(await scene.deposit(await scene.listing('acz'))).toEqual(all(3));
  });

  it.each(['b', 'c'])('does not bring back an actor that was deleted meanwhile, with its log on %s', async (id) => {
    const scene = await leaveCopies();
    const cluster = await scene.listing('b');
    await scene.world.run(Promise.all(keys.map((key) => cluster.actor('account', key).delete())));
    await scene.world.clock.pass(60_000);
    await scene.world.run(cluster.close());
    if (id === 'c') await scene.start('c').then(() => drain(scene, 'b', 'bc'));
    await scene.start('a');
    expect(await scene.deposit(await scene.listing(`a${id}`))).toEqual(all(1));
  });

  it('is removed when its node is back, although nobody asks for its actor', async () => {
    const scene = await leaveCopies();
    await scene.start('a');
    const cluster = await scene.listing('ab');
    await scene.world.run(cluster.actor('account', 'k0').call('deposit', 0));
    await scene.world.clock.pass(1_000);
    expect(await namesOn(scene, 'a')).toEqual([]);
    expect((await namesOn(scene, 'b')).sort()).toEqual(keys.map((key) => `account/${key}`).sort());
  });

  it('makes its actor unavailable if no node knows which copy is the newer one, until an operator says it', async () => {
    const scene = await leaveCopies();
    // Earlier builds keep no such notes.
    for (const key of keys) await scene.disk('b').logs.remove(`/replaces/account/${key}`);
    await cutDrain(scene, 'b');
    expect(await scene.deposit(await scene.listing('abz'))).toEqual(
      keys.map(() => expect.stringMatching(/^unavailable: .*a, b each have a copy.*give-up/) as unknown),
    );
    await scene.stop('a');
    await scene.operate('bz', (admin) => admin.giveUp(['a']));
    expect(await scene.deposit(await scene.array('bz'))).toEqual(all(3));
    await scene.start('a');
    expect(await scene.deposit(await scene.listing('abz'))).toEqual(all(4));
  });
});

it('A move that succeeds leaves nothing but the log', async () => {
  const scene = await DiskScene.with('a');
  await scene.start('b');
  await drain(scene, 'a', 'ab');
  expect([await namesOn(scene, 'a'), (await namesOn(scene, 'b')).length]).toEqual([[], keys.length]);
});
