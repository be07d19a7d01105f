import { isInterruption, type ClusterError } from '@muster/base';
import { actor } from '../../../../features/actor/src/node/define/actor.ts';
import { describe, expect, it } from 'vitest';
import { DiskScene } from '../../test/disk-scene.ts';

const module = {
  refusing: actor({ init: () => JSON.parse('{') as object, handlers: { ask: () => 1 } }),
  hanging: actor({ init: () => new Promise(() => undefined), handlers: { ask: () => 1 } }),
  /* oxlint-disable require-yield -- that is the mistake */
  async *list() {
    return [1, 2];
  },
  async *result() {
    return { rows: [1] };
  },
  async *set() {
    return new Set([1, 2, 3]);
  },
  async *numbers() {
    return new Float64Array(4);
  },
  async *single() {
    return { id: 1 };
  },
  async *rest() {
    yield 1;
    return [2, 3];
  },
  async *summary() {
    yield 1;
    return { count: 1 };
  },
  async *empty() {
    return { rows: [], count: 0 };
  },
};

async function started() {
  const scene = new DiskScene();
  await scene.start('ab', module);
  const cluster = await scene.array('ab');
  const errorOf = (kind: string): Promise<ClusterError> => {
    const call = kind === 'job' ? cluster.call('missing') : cluster.actor(kind, 'k', { node: 'a' }).call('ask');
    return scene.world.run(call.catch((error: unknown) => error)) as Promise<ClusterError>;
  };
  return { scene, cluster, errorOf };
}

describe.each([
  ['an unknown job', 'job', 'unknown_job'],
  ['an init that throws', 'refusing', 'unavailable'],
  ['an init that hangs', 'hanging', 'unavailable'],
])('The error for %s', (_, kind, code) => {
  it('counts an attempt of a row or an event while all nodes are up', async () => {
    const error = await (await started()).errorOf(kind);
    expect([error.code, isInterruption(error)]).toEqual([code, false]);
  });

  it('counts none while a node is away', async () => {
    const { scene, errorOf } = await started();
    await scene.stop('b');
    expect(isInterruption(await errorOf(kind))).toBe(true);
  });

  it('counts none while a node reloads', async () => {
    const { scene, errorOf } = await started();
    for (const id of kind === 'job' ? 'ab' : 'a') {
      const { exits } = scene.world.nodes.get(id)!.agent.jobs;
      exits.reloads += 1;
      const error = await errorOf(kind);
      exits.reloads -= 1;
      expect([error.code, isInterruption(error)]).toEqual([code, true]);
    }
  });
});

it('A generator that returns its rows instead of yielding them fails, unless it has none or returns a summary', async () => {
  const { scene, cluster } = await started();
  const rowsOf = (job: string) => scene.world.run(cluster.stream(job).toArray());
  for (const [job, count] of Object.entries({ list: 2, result: 1, set: 3, numbers: 4, rest: 2 }))
    await expect(rowsOf(job)).rejects.toThrow(`has returned ${count} rows`);
  await expect(scene.world.run(cluster.groups('list', undefined, {}).toArray())).rejects.toThrow('has returned 2 rows');
  await expect(rowsOf('single')).rejects.toThrow(/has yielded no row and returned .*Use yield/);
  expect([await rowsOf('empty'), await rowsOf('summary')]).toEqual([[], [1]]);
});
