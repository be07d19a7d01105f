import { isInterruption, type ClusterError } from '@muster/base';
import { actor } from '@muster/worker/jobs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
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

it('A generator that returns its rows instead of yielding them causes a warning', async () => {
  const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => warnings.mockRestore());
  const { scene, cluster } = await started();
  for (const job of ['list', 'list', 'result', 'set', 'numbers', 'empty'])
    await scene.world.run(cluster.stream(job).toArray());
  expect(warnings.mock.calls.map(([text]) => /"\w+" has returned \d/.exec(String(text))?.[0])).toEqual([
    '"list" has returned 2',
    '"result" has returned 1',
    '"set" has returned 3',
    '"numbers" has returned 4',
  ]);
});
