import { ObjectRef } from '@muster/store';
import { describe, expect, it } from 'vitest';
import { Bench, done, sources, threw } from '../../test/bench.ts';
import { packValue } from '../values.ts';

describe('Adding', () => {
  it('combines jobs of one tick into one message, and keeps their order', async () => {
    const bench = new Bench();
    const numbers = Array.from({ length: 1_500 }, (_, n) => n);
    await bench.soon(Promise.all(numbers.map((n) => bench.queue.jobs['a']!.add(n))));
    expect(bench.sent).toEqual(['add', 'add']);
    expect(await bench.runner().workOff()).toEqual(numbers);
  });

  it.each(sources)(
    'adds a job once if the answer is lost, even if it has been worked off and removed before the repetition (%s)',
    async (source) => {
      const bench = new Bench({ keep: { completed: { count: 0 } } });
      bench.link = 'one way';
      const added = bench.queue.add('a', 1, { unique: 'u' });
      await bench.clock.settle();
      bench.link = 'down';
      const runner = bench.runner();
      expect(await runner.workOff()).toEqual([1]);
      await bench.clock.pass(10_000);
      bench.restartFrom(source);
      bench.link = 'up';
      await bench.clock.pass(1_000);
      expect(await added).toMatchObject({ isNew: true });
      expect(await runner.workOff()).toEqual([]);
    },
  );

  it('gives up after 30 s, with the id by which the caller can find out what has happened', async () => {
    const bench = new Bench();
    bench.link = 'one way';
    const failures: { code: string; id: string }[] = [];
    const add = (): unknown => bench.queue.add('a').catch((error) => failures.push(error));
    add();
    await bench.clock.pass(10_000);
    add();
    await bench.clock.pass(19_000);
    expect(failures).toEqual([]);
    await bench.clock.pass(1_000);
    expect(failures).toMatchObject([{ code: 'unavailable' }]);
    await bench.clock.pass(10_000);
    expect(failures).toHaveLength(2);
    bench.link = 'up';
    expect(await bench.queue.get(failures[0]!.id)).toMatchObject({ state: 'waiting' });
  });

  it.each(sources)(
    'refuses a job that no node has ever had, and takes one that a node has announced (%s)',
    async (source) => {
      const bench = new Bench();
      await expect(bench.add('c')).rejects.toMatchObject({
        code: 'unknown_job',
        message: expect.stringContaining('they have a, b'),
      });
      await bench.runner('n1', ['c']).take();
      bench.restartFrom(source);
      expect(await bench.add('c')).toMatch(/^[0-9a-f]{24}$/);
    },
  );

  it.each([
    [{ atempts: 2 }, /did you mean "attempts"/],
    [{ key: Number.NaN }, /key must be a string of 1 to 256 bytes, or a number; got NaN/],
    [{ delay: Number.NaN }, /delay must be milliseconds/],
    [{ at: '2027-01-01' }, /at must be a valid Date/],
    [{ backoff: { max: 1 } }, /backoff.first is missing/],
    [{ unique: { name: 'u', second: 'after', ms: 1 } }, /does not go with/],
  ])('refuses the options %j', async (options, message) => {
    await expect(new Bench().add('a', 1, options as never)).rejects.toThrow(message);
  });

  it('refuses a reference to an object that ends with its node, and takes one of a store', () => {
    const atNode = new ObjectRef('o1.89abcdef01234567.AAAAAAAAAAAAAAAAAAAAAA.2s.n1@ws://10.0.0.1:7101');
    expect(() => packValue({ file: atNode }, 'args')).toThrow(/ends with its node/);
    expect(packValue({ file: new ObjectRef('@files/redis.abc') }, 'args').length).toBeGreaterThan(0);
  });
});

describe('Waiting for a job', () => {
  it('lasts through retries and an outage, and returns a large result', async () => {
    const bench = new Bench();
    const [added, runner] = [await bench.soon(bench.queue.add('a')), bench.runner()];
    const result = added.result();
    await runner.end((await runner.take())[0]!, threw());
    bench.link = 'down';
    await bench.clock.pass(20_000);
    bench.link = 'up';
    await runner.end((await runner.take())[0]!, done('x'.repeat(100_000)));
    await bench.clock.pass(1_000);
    expect(await result).toHaveLength(100_000);
  });

  it('ends at its timeout, and at once for a job that the queue does not have', async () => {
    const bench = new Bench();
    const late = bench.queue
      .result(await bench.add('a'), { timeout: 7_000 })
      .catch(({ code }) => [code, bench.clock.now()]);
    await bench.clock.pass(8_000);
    expect(await late).toEqual(['timeout', 7_000]);
    await expect(bench.queue.result('nothing')).rejects.toMatchObject({ code: 'not_found' });
  });

  it('shows each state and the progress between them', async () => {
    const bench = new Bench();
    const [id, runner] = [await bench.add('a', 'file'), bench.runner()];
    const seen: unknown[] = [];
    const watching = (async () => {
      for await (const { state, args, progress, result } of bench.queue.watch(id))
        seen.push([state, args, result ?? progress]);
    })();
    await bench.clock.pass(12_000);
    const [start] = await runner.take();
    await bench.clock.settle();
    await runner.say({ progress: [[id, start!.fence, packValue(0.5, 'progress')]] });
    await bench.clock.settle();
    await runner.end(start!, done('small'));
    await watching;
    expect(seen).toEqual([
      ['waiting', 'file', undefined],
      ['running', 'file', undefined],
      ['running', 'file', 0.5],
      ['completed', 'file', 'small'],
    ]);
  });

  it.each([1, 100_000])('shows the arguments of %i bytes that have replaced the first ones', async (length) => {
    const bench = new Bench();
    const add = (letter: string): Promise<string> =>
      bench.add('a', letter.repeat(length), { unique: { name: 'u', second: 'replace' } });
    const watching = bench.queue.watch(await add('x'));
    const next = async (): Promise<unknown> => String((await bench.soon(watching.next())).value?.args)[0];
    expect(await next()).toBe('x');
    await add('y');
    expect(await next()).toBe('y');
  });
});

it('A list has all jobs that fit its filter, over many pages and in both directions', async () => {
  const bench = new Bench();
  const adds = Array.from({ length: 2_200 }, (_, n) => bench.queue.add('a', n, { key: `${n % 2}` }));
  const odd = (await bench.soon(Promise.all(adds))).filter((_, n) => n % 2 === 1).map(({ id }) => id);
  const listed = async (options: object): Promise<string[]> => {
    const ids = [];
    for await (const { id } of bench.queue.list({ key: '1', ...options })) ids.push(id);
    return ids;
  };
  expect(await listed({})).toEqual(odd);
  expect(await listed({ newest: true, limit: 700 })).toEqual(odd.toReversed().slice(0, 700));
  expect(await listed({ state: 'failed' })).toEqual([]);
});

it('A job that has failed because its arguments are lost can still be looked at', async () => {
  const bench = new Bench({ attempts: 1 });
  const [id, runner] = [await bench.add('a', 'x'.repeat(100_000)), bench.runner()];
  bench.hasLostValues = true;
  await expect(bench.queue.get(id)).rejects.toMatchObject({ code: 'lost' });
  await runner.end((await runner.take())[0]!, {
    is: 'failed',
    error: { name: 'QueueError', code: 'lost', message: '' },
  });
  expect(await bench.queue.get(id)).toMatchObject({
    state: 'failed',
    args: undefined,
    attempts: [{ outcome: 'failed' }],
  });
});

it('A number is a key like its string, and a delay that has passed is none', async () => {
  const bench = new Bench();
  const id = await bench.add('a', 1, { key: 7, delay: -5 });
  expect((await bench.queue.list({ key: 7n }).next()).value).toMatchObject({
    id,
    key: '7',
    state: 'waiting',
    runAt: bench.now,
  });
});

it.each(sources)('A job that is told to run now skips its backoff, and keeps its count (%s)', async (source) => {
  const bench = new Bench();
  const [id, runner] = [await bench.add('a'), bench.runner()];
  await runner.end((await runner.take())[0]!, threw());
  expect([await bench.queue.runNow(id), await bench.queue.runNow(id)]).toEqual([true, false]);
  bench.restartFrom(source);
  expect(await runner.take()).toMatchObject([{ id, attempt: 2 }]);
});

it('Removing by filter takes only the jobs that fit, and needs a state', async () => {
  const bench = new Bench();
  for (const key of ['x', 'y']) await bench.add('a', `old ${key}`, { key });
  await bench.clock.pass(10);
  await bench.add('a', 'new x', { key: 'x' });
  await expect(bench.queue.removeAll({} as never)).rejects.toThrow(/state is missing/);
  expect(await bench.queue.removeAll({ state: 'waiting', key: 'x', before: new Date(bench.now) })).toBe(1);
  expect(await bench.runner().workOff()).toEqual(['new x', 'old y']);
  expect(await bench.queue.removeAll({ state: 'completed' })).toBe(2);
});

it.each(sources)('The events of a queue have each change, and the ends around a restart (%s)', async (source) => {
  const bench = new Bench({ attempts: 1 });
  const [all, failed, runner] = [bench.queue.events(), bench.queue.events({ state: 'failed' }), bench.runner()];
  await bench.add('a');
  await runner.workOff();
  for (const state of ['waiting', 'running', 'completed']) expect((await all.next()).value).toMatchObject({ state });
  const id = await bench.add('b');
  await runner.end((await runner.take())[0]!, threw('broken'));
  bench.restartFrom(source);
  for (const events of [all, failed])
    expect((await events.next()).value).toMatchObject({ id, error: { message: 'broken' } });
});

describe('Waits that begin together', () => {
  it('share their messages, and none waits for the job of another', async () => {
    const bench = new Bench();
    const runner = bench.runner();
    const added = await bench.soon(Promise.all([0, 1, 2].map((n) => bench.queue.add('a', n))));
    const starts = await runner.take();
    const results: unknown[] = [];
    for (const job of added) void job.result().then((result) => results.push(result));
    await bench.clock.settle();
    expect(bench.sent).toEqual(['add', 'ask']);
    await runner.end(starts[1]!, done('second'));
    await bench.clock.settle();
    expect(results).toEqual(['second']);
    expect(bench.sent).toEqual(['add', 'ask', 'ask']);
    await bench.clock.pass(12_000);
    for (const at of [2, 0]) await runner.end(starts[at]!, done(at));
    await bench.clock.settle();
    expect(results).toEqual(['second', 2, 0]);
  });

  it('ask one by one if the queue is of 0.6, which answers them at once', async () => {
    const bench = new Bench();
    const added = await bench.soon(Promise.all([0, 1].map((n) => bench.queue.add('a', n))));
    bench.isOld = true;
    const results = Promise.all(added.map((job) => job.result()));
    await bench.clock.pass(1_000);
    expect(bench.sent).toEqual(['add', 'ask', 'watch', 'watch']);
    await bench.runner().workOff();
    expect(await results).toHaveLength(2);
  });
});

describe('Many waits for results', () => {
  async function crowded() {
    const bench = new Bench();
    const numbers = Array.from({ length: 400 }, (_, n) => n);
    return { bench, added: await bench.soon(Promise.all(numbers.map((n) => bench.queue.add('a', n)))) };
  }

  it('share a poll, and each ends in its own way', async () => {
    const { bench, added } = await crowded();
    const results = Promise.all(added.map((job) => job.result()));
    const others = Promise.allSettled([bench.queue.result('nothing'), added[0]!.result({ timeout: 1_500 })]);
    await bench.clock.pass(2_000);
    expect(await others).toMatchObject([{ reason: { code: 'not_found' } }, { reason: { code: 'timeout' } }]);
    expect(bench.sent.length).toBeLessThan(100);
    await bench.runner().workOff();
    expect(await results).toHaveLength(400);
  });
});

it('A job that no node has any more is named, blocks no unique name, and runs under its new name', async () => {
  const bench = new Bench();
  await bench.runner('old', ['sync']).take();
  const id = await bench.add('sync', 'old', { unique: 'u' });
  bench.restart();
  const runner = bench.runner();
  for (const args of ['new', 'dropped']) await bench.add('a', args, { unique: 'u' });
  expect(await runner.workOff()).toEqual(['new']);
  expect(bench.owner.orphans).toEqual(['sync']);
  bench.restart({ renamedJobs: { sync: 'a' } });
  expect(await runner.take()).toMatchObject([{ id, job: 'a' }]);
});
