import { describe, expect, it } from 'vitest';
import { Bench, crashed, done } from '../../test/bench.ts';

describe('The ready queue', () => {
  it.each([false, true])(
    'keeps the places of jobs without a key that a runner gives back (restart: %s)',
    async (restarts) => {
      const bench = new Bench({ perNode: 2 });
      for (const at of [1, 2, 3, 4]) await bench.add('a', at);
      await bench.clock.pass(100);
      const runner = bench.runner();
      await runner.take();
      runner.held.clear();
      await runner.say({ jobs: [] });
      if (restarts) bench.restart();
      expect(await runner.workOff()).toEqual([1, 2, 3, 4]);
    },
  );

  it.each([false, true])(
    'counts a job from its retry although its node has refused it (restart: %s)',
    async (restarts) => {
      const bench = new Bench();
      const runner = bench.runner();
      const id = await bench.add('a', 2, { key: 'ada', crashes: 1 });
      await runner.end((await runner.take())[0]!, crashed);
      await bench.add('a', 1, { key: 'ada', delay: 100 });
      await bench.clock.pass(200);
      await bench.queue.retry(id);
      for (const start of await runner.take()) await runner.end(start, { is: 'refused', ms: 500 });
      if (restarts) bench.restart();
      expect(await runner.workOff()).toEqual([1, 2]);
    },
  );

  it.each([
    [0, 3],
    [1, 3],
    [3, 1],
    [3, 0],
  ])(
    'gives a job that waited for its unique name its position, behind %i jobs and before %i',
    async (earlier, later) => {
      const bench = new Bench({ perKey: { concurrency: 1 } });
      const runner = bench.runner();
      const unique = { name: 'sync', second: 'after' } as const;
      await bench.add('a', 'first', { key: 'ada', unique });
      const [first] = await runner.take();
      const order = Array.from({ length: earlier + 1 + later }, (_, at) => at);
      for (const at of order) await bench.add('a', at, { key: 'ada', ...(at === earlier && { unique }) });
      await runner.end(first!, done());
      expect(await runner.workOff()).toEqual(order);
    },
  );

  it('lets no job that waited for its unique name pass one that was due before, although the timer is late', async () => {
    const bench = new Bench();
    const [runner, unique] = [bench.runner(), { name: 'sync', second: 'after' } as const];
    await bench.add('a', 'first', { unique });
    const [first] = await runner.take();
    await bench.add('a', 1, { delay: 10 });
    await bench.add('a', 2, { delay: 20, unique });
    // No timer fires any more.
    bench.stop();
    await bench.clock.pass(30);
    await runner.end(first!, done());
    expect(await runner.workOff()).toEqual([1, 2]);
  });

  it('shows a watcher the crash of a job, although that is back in its position', async () => {
    const bench = new Bench();
    const [runner, id] = [bench.runner(), await bench.add('a', 1)];
    const before = await bench.owner.watch({ id, ms: 0 });
    await runner.end((await runner.take())[0]!, crashed);
    const after = await bench.owner.watch({ id, ms: 0 });
    expect(after).toMatchObject({ state: 'waiting', runAt: before?.runAt });
    expect(after?.version).not.toBe(before?.version);
  });

  it.each([false, true])(
    'keeps the position of a job whose log has the time of its crash as its next time (snapshot: %s)',
    async (snapshots) => {
      const bench = new Bench();
      const id = await bench.add('a', 1);
      await bench.runner().take();
      await bench.add('a', 2);
      await bench.clock.pass(100);
      bench.owner.note(['end', id, bench.now, 'crashed', bench.now, undefined, undefined]);
      if (snapshots) bench.snapshot();
      bench.restart();
      expect(await bench.runner('n2').workOff()).toEqual([1, 2]);
    },
  );

  it('does not count the time for which a crashed job ran as waiting', async () => {
    const bench = new Bench();
    const runner = bench.runner();
    await bench.add('a', 1);
    const [first] = await runner.take();
    await bench.clock.pass(700);
    await bench.add('a', 2);
    await bench.clock.pass(300);
    await runner.end(first!, crashed);
    expect(bench.owner.stats()).toMatchObject({ waiting: 2, oldest: 300 });
  });

  it('shows a watcher that a delayed job has come due, although it cannot start', async () => {
    const bench = new Bench();
    const id = await bench.add('a', 1, { delay: 1_000 });
    const { version: after } = (await bench.owner.watch({ id, ms: 0 }))!;
    let state: string | undefined;
    void bench.owner.watch({ id, after, ms: 5_000 }).then((job) => (state = job?.state));
    await bench.clock.pass(1_200);
    expect(state).toBe('waiting');
  });

  it('has no position after a restart for a retried job that runs', async () => {
    const bench = new Bench();
    const id = await bench.add('a', 1);
    await bench.queue.cancel(id);
    await bench.queue.retry(id);
    await bench.runner().take();
    bench.restart();
    expect(await bench.queue.stats()).toMatchObject({ running: 1, waiting: 0, delayed: 0, unserved: [] });
    expect(await bench.runner('n2').take()).toEqual([]);
  });
});
