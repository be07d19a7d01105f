import { StoredActors } from '../../node/agent/archive/log-archive.ts';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { all, DiskScene, keys } from '../../../../../packages/coordinator/test/disk-scene.ts';

/** A backup has all accounts with 1. Node a has drained, and on b they have 2. Then `ids` get new disks with all of the backup. */
async function importedOn(ids: string): Promise<DiskScene> {
  const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => warnings.mockRestore());
  const scene = await DiskScene.with('a');
  const stored = (id: string): StoredActors => new StoredActors(scene.disk(id).logs);
  const backup = await scene.world.run(Promise.all(keys.map((key) => stored('a').read(`account/${key}`))));
  await scene.start('b');
  const cluster = await scene.array('ab');
  await scene.drain('a');
  await scene.world.run(cluster.close());
  await scene.expectBalances('b', 2);
  await scene.stop('b');
  for (const id of ids) {
    scene.loseDisk(id);
    await scene.world.run(Promise.all(backup.map((log, at) => stored(id).write(`account/${keys[at]}`, log))));
  }
  return scene;
}

describe('An imported log', () => {
  it.each(['a', 'c'])('on node %s gives way to the newer one of another node, also in drains', async (id) => {
    const scene = await importedOn(id);
    await scene.start(`${id}b`);
    await scene.expectBalances(`${id}b`, 3);
    await scene.start('d');
    const cluster = await scene.array(`${id}bd`);
    for (const node of [id, 'b']) await scene.drain(node);
    expect(await scene.deposit(cluster)).toEqual(all(4));
  });

  it('is not used while a node is silent that may have a newer one', async () => {
    const scene = await importedOn('a');
    await scene.start('ab');
    const cluster = await scene.listing('ab');
    await scene.world.run(cluster.actor('account', 'other').call('deposit', 1));
    await scene.stop('b');
    expect(await scene.deposit(cluster)).not.toContain(2);
    await scene.start('b');
    await scene.expectBalances('ab', 3);
  });

  it('is used if no other node has the actor', async () => {
    const scene = await importedOn('c');
    await scene.start('cd');
    expect(await scene.deposit(await scene.listing('cd'))).toEqual(all(2));
  });

  it('is used once if several nodes have got it', async () => {
    const scene = await importedOn('cd');
    await scene.start('cd');
    await scene.expectBalances('cd', 2);
    expect(await scene.deposit(await scene.listing('dc'))).toEqual(all(3));
  });
});
