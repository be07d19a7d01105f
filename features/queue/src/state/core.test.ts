import { describe, expect, it } from 'vitest';
import { argsOf, Bench, crashed, done, sources, threw } from '../../test/bench.ts';
import { specOf } from '../schedule-options.ts';
import { packValue } from '../values.ts';

describe('A failed job', () => {
  it('stays, and a queue without room refuses further jobs until it is removed', async () => {
    const bench = new Bench({ attempts: 1, maxBytes: 1_500 });
    const id = await bench.add('a', 'x'.repeat(1_000));
    const runner = bench.runner();
    await runner.end((await runner.take())[0]!, threw());
    await expect(bench.add('a', 'y'.repeat(1_000))).rejects.toThrow(/full.*1 failed jobs have/);
    await bench.queue.remove(id);
    await bench.add('a', 'y'.repeat(1_000));
  });

  it.each(sources)('adds the job of onFailed, even to a full queue, which adds none itself (%s)', async (source) => {
    const bench = new Bench({ attempts: 1, crashes: 1, maxBytes: 50, onFailed: 'b' });
    const id = await bench.add('a', { file: 'cat.png' });
    const runner = bench.runner();
    await runner.end((await runner.take())[0]!, crashed);
    bench.restartFrom(source);
    const [handler] = await runner.take();
    expect(handler?.job).toBe('b');
    expect(argsOf(handler!)).toMatchObject({ id, job: 'a', args: { file: 'cat.png' }, error: { message: 'died' } });
    await runner.end(handler!, threw());
    expect(await runner.take()).toEqual([]);
  });

  it('shares stored arguments with that job, until both are gone', async () => {
    const bench = new Bench({ attempts: 1 });
    bench.owner.add({
      sender: 's',
      serial: 1,
      jobs: [{ id: 'x', job: 'a', args: 'key', retrying: { onFailed: 'b' } }],
    });
    const runner = bench.runner();
    await runner.end((await runner.take())[0]!, threw());
    await bench.queue.remove('x');
    bench.restart();
    expect(bench.table.loose.size).toBe(0);
    const [handler] = await runner.take();
    await runner.end(handler!);
    await bench.queue.remove(handler!.id);
    expect([...bench.table.loose]).toEqual(['key']);
  });

  it('cannot name an unknown job in onFailed', async () => {
    await expect(new Bench().add('a', 1, { onFailed: 'c' })).rejects.toMatchObject({ code: 'unknown_job' });
  });
});

it.each([0, 60_000])('Two jobs with one unique name are both added, and run in turn (ms: %i)', async (ms) => {
  const bench = new Bench();
  for (const job of ['a', 'b', 'a', 'b']) await bench.add(job, job, { unique: { name: 'u', ms } });
  const runner = bench.runner();
  const starts = await runner.take();
  expect(starts.map(argsOf)).toEqual(['a']);
  await runner.end(starts[0]!);
  expect(await runner.workOff()).toEqual(['b']);
});

it('An own id adds its job once while that is kept, and is refused for a job of another name', async () => {
  const bench = new Bench();
  const add = (job: string, args: number) => bench.soon(bench.queue.add(job, args, { id: 'order-7' }));
  expect(await add('a', 1)).toEqual({ id: 'order-7', isNew: true });
  expect(await bench.runner().workOff()).toEqual([1]);
  expect(await add('a', 2)).toEqual({ id: 'order-7', isNew: false });
  expect(await bench.queue.get('order-7')).toMatchObject({ state: 'completed', args: 1 });
  await expect(add('b', 3)).rejects.toMatchObject({ code: 'id_taken' });
  await bench.queue.remove('order-7');
  expect(await add('b', 4)).toMatchObject({ isNew: true });
});

it('A queue on a node of 0.6 refuses id and onFailed, and takes the other jobs of their message', async () => {
  const bench = new Bench();
  bench.isOld = true;
  const adds = [{ id: 'x' }, {}, { onFailed: 'b' }].map((options) => bench.queue.add('a', 1, options));
  const refused = { reason: { code: 'unsupported' } };
  expect(await bench.soon(Promise.allSettled(adds))).toMatchObject([refused, { value: { isNew: true } }, refused]);
});

describe.each(sources)('After a restart from the %s', (source) => {
  it.each([
    ['key', ['other key']],
    ['queue', []],
  ] as const)('later still holds the %s, whose jobs then go on in their order', async (holds, meanwhile) => {
    const bench = new Bench({ perNode: 1 });
    await bench.add('a', 1, { key: 'k' });
    const runner = bench.runner();
    const [first] = await runner.take();
    await bench.add('a', 2, { key: 'k' });
    await bench.add('a', 'other key', { key: 'o' });
    await runner.end(first!, { is: 'later', ms: 1_000, holds });
    bench.restartFrom(source);
    await bench.clock.pass(900);
    expect(await runner.workOff()).toEqual(meanwhile);
    await bench.clock.pass(100);
    expect((await runner.workOff()).filter((args) => args !== 'other key')).toEqual([1, 2]);
  });

  it('a job has its last progress and its latest 100 log lines, each once', async () => {
    const bench = new Bench();
    const id = await bench.add('a');
    const runner = bench.runner();
    const { fence } = (await runner.take())[0]!;
    const lines = Array.from({ length: 120 }, (_, at) => ({ at, message: `line ${at}` }));
    await runner.say({ logs: [[id, fence, lines.slice(0, 60), 60]] });
    const report = { progress: packValue(99, 'progress'), lines: lines.slice(30), count: 120 };
    bench.owner.end({ id, fence, outcome: done(), report });
    bench.restartFrom(source);
    expect(await bench.queue.get(id)).toMatchObject({ progress: 99, logs: lines.slice(20) });
  });

  it('a stored pattern of four fields keeps its meaning, while a further one is refused', async () => {
    const bench = new Bench();
    const options = { job: 'a', cron: '3 * * *' };
    bench.owner.note(['spec', 'old', specOf('old', options)]);
    bench.restartFrom(source);
    await bench.queue.schedule('old', options);
    expect((await bench.queue.stats()).schedules).toMatchObject([{ nextAt: Date.UTC(2027, 0, 1, 3) }]);
    await expect(bench.queue.schedule('further', options)).rejects.toThrow(/needs five fields/);
  });

  it('a schedule goes on when a clock that ran ahead is corrected, and no time runs twice', async () => {
    const bench = new Bench({ schedules: { often: { job: 'a', every: 1_000 } } });
    const start = bench.now;
    const run = async (offset: number): Promise<number[]> => {
      bench.offset = offset;
      await bench.clock.pass(3_100);
      const jobs = [...bench.table.open.values()];
      // Otherwise the ids of the kept jobs would prevent a repetition.
      for (const { id } of jobs) for (const op of ['cancel', 'remove'] as const) bench.owner.ask({ op, id });
      return jobs.map(({ addedAt }) => (addedAt - start) / 1_000);
    };
    expect(await run(1_000_000)).toEqual([1, 1_001, 1_002, 1_003]);
    expect(await run(0)).toEqual([4, 5, 6]);
    bench.restartFrom(source);
    expect(await run(1_000_000 - 6_200)).toEqual([7]);
    expect(await run(1_000_000 - 6_200)).toEqual([1_004, 1_005, 1_006]);
  });
});

it('A runner whose service shuts down gets only jobs that a caller waits for', async () => {
  const bench = new Bench();
  const [watched, awaited] = [await bench.add('a', 'watched'), await bench.add('a', 'awaited')];
  const readers = bench.queue.watch(watched);
  await readers.next();
  void Promise.allSettled([readers.next(), bench.queue.result(awaited)]);
  await bench.clock.settle();
  expect((await bench.runner().say({ minUrgency: 0.5 })).start.map(argsOf)).toEqual(['awaited']);
});

describe.each([...sources, undefined])('After a clock that ran ahead is corrected (restart: %s),', (source) => {
  const rate = { max: 1, ms: 1_000 };
  it.each([
    ['the rate of the queue', { rate }, done()],
    ['the rate of a key', { perKey: { rate } }, done()],
    ['a hold of the queue', {}, { is: 'later', ms: 1_000, holds: 'queue' }],
    ['a hold of a key', {}, { is: 'later', ms: 1_000, holds: 'key' }],
  ] as const)('%s lasts as long as it should', async (_, options, outcome) => {
    const bench = new Bench(options);
    const runner = bench.runner();
    bench.offset = 86_400_000;
    await bench.add('a', 'first', { key: 'k' });
    await runner.end((await runner.take())[0]!, outcome);
    await bench.add('a', 'second', { key: 'k' });
    bench.offset = 0;
    if (source !== undefined) bench.restartFrom(source);
    await bench.clock.pass(500);
    expect(await runner.take()).toEqual([]);
    await bench.clock.pass(1_000);
    expect(await runner.take()).not.toEqual([]);
  });
});

it('Jobs that wait for a retry keep their progress only up to a bound for all of them', async () => {
  const bench = new Bench({ perNode: 600, backoff: { first: 60_000 } });
  await bench.soon(Promise.all(Array.from({ length: 600 }, () => bench.queue.add('a'))));
  const progress = packValue('x'.repeat(64_000), 'progress');
  const starts = await bench.runner().take();
  for (const { id, fence } of starts)
    bench.owner.end({ id, fence, outcome: threw(), report: { progress, lines: [], count: 0 } });
  for (const table of [bench.table, bench.replayed()]) {
    const keeping = [...table.open.values()].filter(({ history }) => history?.progress !== undefined);
    expect(keeping).toHaveLength(Math.floor(2 ** 25 / progress.length));
  }
});

it('The message with the last end of a runner brings it the next job', async () => {
  const bench = new Bench();
  await bench.add('a');
  const runner = bench.runner();
  const { id, fence } = (await runner.take())[0]!;
  const answer = runner.say({ holds: [], ended: [{ id, fence, outcome: done() }], wait: true });
  await bench.add('a', 'next');
  expect((await answer).start.map(argsOf)).toEqual(['next']);
});

it.each(sources)('A failed job keeps its stored arguments when the job of onFailed is removed (%s)', async (source) => {
  const bench = new Bench({ attempts: 1, onFailed: 'b' });
  bench.owner.add({ sender: 's', serial: 1, jobs: [{ id: 'failing', job: 'a', args: 'key-in-the-store' }] });
  const runner = bench.runner();
  await runner.end((await runner.take())[0]!, threw());
  bench.restartFrom(source);
  const [handler] = await runner.take();
  await runner.end(handler!);
  await bench.queue.remove(handler!.id);
  expect([...bench.table.loose]).toEqual([]);
  await bench.queue.remove('failing');
  expect([...bench.table.loose]).toEqual(['key-in-the-store']);
});

describe.each([...sources, undefined])('With a restart from: %s,', (source) => {
  it.each(['key', 'queue'] as const)('stats shows a hold of the %s, and resume ends it', async (holds) => {
    const bench = new Bench();
    const runner = bench.runner();
    await bench.add('a', 1, { key: 'k' });
    await runner.end((await runner.take())[0]!, { is: 'later', ms: 3_600_000, holds });
    const shown = holds === 'key' ? { heldKeys: 1 } : { heldUntil: bench.now + 3_600_000 };
    expect(await bench.queue.stats()).toMatchObject(shown);
    await bench.queue.resume();
    if (source !== undefined) bench.restartFrom(source);
    expect(await bench.queue.stats()).not.toMatchObject(shown);
    expect(await runner.workOff()).toEqual([1]);
  });

  it.each([
    ['waits', []],
    ['has failed', [threw()]],
    ['has asked for later', [{ is: 'later', ms: 1_000 }]],
    ['has failed and crashed', [threw(), crashed]],
  ] as const)('a corrected clock does not block a schedule whose unique job %s', async (_, outcomes) => {
    const bench = new Bench({ schedules: { often: { job: 'a', every: 1_000, unique: 'u' } } });
    const runner = bench.runner();
    bench.offset = 86_400_000;
    await bench.clock.pass(100);
    for (const outcome of outcomes) {
      await bench.clock.pass(1_100);
      await runner.end((await runner.take())[0]!, outcome);
    }
    bench.offset = 0;
    if (source !== undefined) bench.restartFrom(source);
    await bench.clock.pass(1_500);
    expect(await runner.take()).toHaveLength(1);
  });

  it('a backoff keeps its length when the clock is corrected', async () => {
    const bench = new Bench();
    const runner = bench.runner();
    bench.offset = 86_400_000;
    await bench.add('a');
    await runner.end((await runner.take())[0]!, { is: 'later', ms: 2_000 });
    bench.offset = 0;
    await bench.clock.pass(500);
    if (source !== undefined) bench.restartFrom(source);
    await bench.clock.pass(1_000);
    expect(await runner.take()).toEqual([]);
    await bench.clock.pass(1_000);
    expect(await runner.take()).toHaveLength(1);
  });
});

it.each([7, 7n])('Every method finds a job by the number that add got as its id (%s)', async (id) => {
  const bench = new Bench();
  const { queue } = bench;
  await bench.add('a', 1, { id, delay: 1_000 });
  expect(await queue.get(id)).toMatchObject({ id: '7' });
  expect([await queue.runNow(id), await queue.cancel(id), await queue.retry(id)]).toEqual([true, true, true]);
  await bench.runner().workOff();
  await queue.result(id);
  expect((await queue.watch(id).next()).value).toMatchObject({ state: 'completed' });
  await queue.remove(id);
  expect(await queue.get(id)).toBeUndefined();
  await expect(queue.get(Number.NaN)).rejects.toMatchObject({ code: 'bad_options' });
});
