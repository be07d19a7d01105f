import { readFileSync } from 'node:fs';
import { PassThrough } from 'node:stream';
import { afterAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { hasEnded, OneExecutorNodes } from '../harness/one-executor.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab();
const nodes = new OneExecutorNodes(lab);
afterAll(() => lab.close());

describe('A shared process with a cancelled job', () => {
  it.for([false, true])(
    'is not killed while it is only busy (with files and without rows: %s)',
    async (isQuiet, test) => {
      const { cluster } = await nodes.borrow(test);
      const read = async (_: unknown, reader: number): Promise<void> => {
        for await (const step of cluster.stream('computes', { isQuiet })) if (reader % 2 === 0 && step === 1) break;
      };
      const ends = await Promise.allSettled(Array.from({ length: 80 }, read));
      expect(ends.filter(({ status }) => status === 'rejected')).toEqual([]);
    },
  );

  it.for(['promise', 'microtask', 'tick', 'timeout'])(
    'is killed if that job loops for ever, each time with a %s',
    async (kind, test) => {
      const { cluster } = await nodes.borrow(test);
      const neighbour = cluster.stream('readsFiles');
      const { value: pid } = await neighbour.next();
      const loops = cluster.stream('loopsWithoutEvents', { kind });
      await loops.next();
      await until('it loops', () => readFileSync(`/proc/${String(pid)}/cmdline`, 'utf8').startsWith('looping'));
      await loops.return();
      await expect(neighbour.next()).rejects.toMatchObject({
        code: 'executor_lost',
        message: expect.stringContaining('blocked event loop') as string,
      });
      await until('its process has ended', () => hasEnded(pid));
    },
  );

  it.for([
    { jobs: 60, steps: 1, ms: 20 },
    { jobs: 7, steps: 1, ms: 100 },
    { jobs: 4, steps: 100, ms: 2 },
  ])('is not killed while one event wakes $jobs jobs for $steps steps of $ms ms', async (work, test) => {
    const { cluster } = await nodes.borrow(test);
    const leaving = new AbortController();
    const stay = Array.from({ length: work.jobs - 1 }, () => cluster.call('computesWithOthers', work));
    const leaves = cluster.call('computesWithOthers', work, { signal: leaving.signal, onLog: () => leaving.abort() });
    await leaves.catch(() => undefined);
    expect(new Set(await Promise.all(stay)).size).toBe(1);
  });

  it.concurrent.for(['a kept client', 'timers after many rows', 'a slow reader'])(
    'lives while another job works through %s',
    async (kind, test) => {
      const { cluster } = await nodes.borrow(test);
      const neighbour = cluster.stream('worksQuietly', { kind });
      let pid: unknown = 0;
      while (pid === 0) ({ value: pid } = await neighbour.next());
      for await (const _ of cluster.stream('pollsForEver')) break;
      await until('jobs go elsewhere', async () => (await cluster.call('pidShared')) !== pid);
      expect(hasEnded(pid)).toBe(false);
      await neighbour.return();
      await until('its process has ended', () => hasEnded(pid));
    },
  );

  it.concurrent('lives if that job only waits, although the others make no progress', async (test) => {
    const { cluster } = await nodes.borrow(test);
    const neighbour = cluster.stream('ignoresItsSignal');
    const { value: pid } = await neighbour.next();
    for await (const _ of cluster.stream('ignoresItsSignal')) break;
    await until('jobs go elsewhere', async () => (await cluster.call('pidShared')) !== pid);
    expect(hasEnded(pid)).toBe(false);
    await neighbour.return();
    await until('its process has ended', () => hasEnded(pid));
  });

  it.concurrent('is killed if that job goes on working, and the others make no progress', async (test) => {
    const { cluster } = await nodes.borrow(test);
    const neighbour = cluster.stream('ignoresItsSignal');
    await neighbour.next();
    for await (const _ of cluster.stream('pollsForEver')) break;
    await expect(neighbour.next()).rejects.toThrow('patience of');
  });

  it.concurrent('lives while another job waits for its upload', async (test) => {
    const { cluster } = await nodes.borrow(test);
    const upload = new PassThrough();
    let hasBegun = false;
    const length = cluster.call('countsBytes', upload, { onProgress: () => (hasBegun = true) }).catch(String);
    await until('the job has begun', () => hasBegun);
    const pid = await cluster.call('pidShared');
    for await (const _ of cluster.stream('pollsForEver')) break;
    await until('jobs go elsewhere', async () => (await cluster.call('pidShared')) !== pid);
    upload.end('late');
    expect(await length).toBe(4);
  });

  it('lives while a connection that the job has opened brings data, which may be for others', async (test) => {
    const { cluster } = await nodes.borrow(test);
    const neighbour = cluster.stream('ignoresItsSignal');
    const pid = await cluster.call('pidShared');
    await neighbour.next();
    for await (const _ of cluster.stream('lendsItsConnection')) break;
    await until('jobs go elsewhere', async () => (await cluster.call('pidShared')) !== pid);
    expect(hasEnded(pid)).toBe(false);
    await neighbour.return();
    await until('its process has ended', () => hasEnded(pid));
  });

  it('that never ends serves its other jobs beyond 5 s, while new ones go to another process', async (test) => {
    const { cluster } = await nodes.borrow(test);
    const neighbour = cluster.stream('readsFiles');
    const { value: pid } = await neighbour.next();
    for await (const _ of cluster.stream('pollsForEver')) break;
    await until('jobs go elsewhere', async () => (await cluster.call('pidShared')) !== pid);
    expect(hasEnded(pid)).toBe(false);
    await neighbour.return();
    await until('its process has ended', () => hasEnded(pid));
  });
});
