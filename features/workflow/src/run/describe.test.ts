import { suiteFolder } from '@muster/rigs/cleanup';
import { expect, it } from 'vitest';
import { clusterHere } from '../../test/cluster-here.ts';
import { checkpoint } from './checkpoint.ts';
import { Engine } from './engine.ts';
import type { EngineCluster } from './job-calls.ts';

const dir = suiteFolder('muster-engine-');

/** Two nodes, of which `fresh` is asked unless a call names the other. */
function reloading() {
  const jobs = (version: number) => ({ one: checkpoint(() => undefined, { version }) });
  const [fresh, stale] = [clusterHere(jobs(1), dir), clusterHere(jobs(1), dir)];
  const cluster: EngineCluster = {
    ...fresh,
    nodes: () => ['fresh', 'stale'].map((name) => ({ name, state: 'up', trouble: undefined })),
    call: (job, args, options) => (options?.node === 'stale' ? stale : fresh).call(job, args, options),
  };
  return { jobs, fresh, stale, engine: new Engine(cluster, { run: 'test' }).register('one') };
}

it.each(['accept', 'markDone'] as const)('%s is refused while only some nodes have the changed code', async (amend) => {
  const { jobs, fresh, stale, engine } = reloading();
  if (amend === 'accept') await engine.execute().done;
  stale.load(jobs(2));
  await expect(engine[amend]('one')).rejects.toThrow('one has other code on stale');
  fresh.load(jobs(2));
  await engine[amend]('one');
  expect(await engine.plan()).toMatchObject({ undo: [], kept: 1 });
});

it('Nothing is undone while only some nodes have the changed code', async () => {
  const { jobs, fresh, stale, engine } = reloading();
  await engine.execute().done;
  fresh.load(jobs(2));
  await expect(engine.execute().done).rejects.toThrow('now has version 2, but not on stale');
  expect((await engine.plan({ changed: 'keep' })).undo).toEqual([]);
  stale.load(jobs(2));
  expect((await engine.plan()).undo).toEqual(['one']);
});
