import type { Cluster } from '../cluster/cluster.ts';
import { describe, expect, it, vi } from 'vitest';
import { Lifecycle } from './lifecycle.ts';

/** Nodes that only write down what they are told. A step that waits is done a turn after it has begun. */
function scripted({ savesAtClose = true, failing = '' } = {}) {
  const steps: string[] = [];
  let isBusy = false;
  const note = (step: string): void => void steps.push(isBusy ? `${step}, too early` : step);
  const work = async (step: string): Promise<void> => {
    note(step);
    isBusy = true;
    await new Promise(setImmediate);
    isBusy = false;
    if (step === failing) throw new Error(`${step} has failed`);
  };
  const lifecycle = new Lifecycle({
    savesAtClose,
    nodes: {
      reload: () => work('reload'),
      stopStarting: () => note('stop starting'),
      announceEnd: () => note('announce'),
      windDown: () => undefined,
      leaveQueues: (ms) => work(`leave in ${ms}`),
      stop: () => work('stop'),
    },
    release: () => work('release'),
    directory: { remove: () => work('remove') },
  });
  const seams = lifecycle.seams();
  /** As `Cluster.close` calls its seams. */
  const closeHandle = async (): Promise<void> => {
    seams.willClose?.();
    await seams.closing?.();
    await work('the handle ends its jobs');
    await seams.closed?.();
  };
  return { lifecycle, seams, steps, closeHandle };
}

async function withQueue(options?: Parameters<typeof scripted>[0]) {
  const nodes = scripted(options);
  using _ = vi.spyOn(await import('@muster/queue/client'), 'queuesAt').mockReturnValue(['mail']);
  await nodes.lifecycle.watchQueues({ nodes: () => [] } as unknown as Cluster);
  return nodes;
}

const begin = ['stop starting', 'announce'];
const end = ['stop', 'release', 'remove'];

describe('Nodes end in one order', () => {
  it('at a close, which gives background jobs their grace once, while the jobs of the handle still run', async () => {
    const { steps, closeHandle } = await withQueue();
    await closeHandle();
    expect(steps).toEqual([...begin, 'leave in 5000', 'the handle ends its jobs', ...begin, 'leave in 0', ...end]);
  });

  it('at a close without lasting state, which announces nothing, and ends the jobs of the handle first', async () => {
    const { steps, closeHandle } = await withQueue({ savesAtClose: false });
    await closeHandle();
    expect(steps).toEqual(['the handle ends its jobs', 'stop starting', 'leave in 5000', ...end]);
  });

  it('at a shutdown, which announces the end at once, and has its own time in place of the grace', async () => {
    const { seams, steps, closeHandle } = await withQueue();
    seams.nodeOwner?.willFinish?.();
    await seams.nodeOwner?.finishing?.(15_000);
    expect(steps.splice(0)).toEqual(['announce', 'leave in 16000']);
    await closeHandle();
    expect(steps).toEqual([...begin, 'leave in 0', 'the handle ends its jobs', ...begin, 'leave in 0', ...end]);
  });

  it('at a fatal signal, which leaves the queues in the same tick, and without grace', async () => {
    const { lifecycle, steps } = await withQueue();
    const stopped = lifecycle.abort();
    expect([lifecycle.ending.aborted, ...steps]).toEqual([true, ...begin, 'leave in 0']);
    await stopped;
    expect(steps.slice(3)).toEqual(end);
  });

  it('after a failed start, and only once, although the handle that could not connect closes them too', async () => {
    const { lifecycle, seams, steps } = scripted();
    await Promise.all([seams.closed?.(), lifecycle.close()]);
    expect(steps).toEqual([...begin, 'leave in 0', ...end]);
  });

  it('if they fail to stop, so that the next run finds their state free', async () => {
    const { lifecycle, steps } = scripted({ failing: 'stop' });
    await expect(lifecycle.close()).rejects.toThrow('stop has failed');
    expect(steps.slice(-3)).toEqual(end);
  });
});
