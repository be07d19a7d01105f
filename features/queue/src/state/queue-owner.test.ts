import { describe, expect, it } from 'vitest';
import { argsOf, Bench, crashed, done, sources, threw } from '../../test/bench.ts';
import { packValue } from '../values.ts';

describe('The order of jobs', () => {
  it('is by priority, and then the order in which they were added, also among different jobs', async () => {
    const bench = new Bench({ perNode: 1 });
    await bench.add('a', 1);
    await bench.add('b', 2);
    await bench.add('a', 'last', { priority: 0 });
    await bench.add('a', 3);
    await bench.add('b', 'first', { priority: 255 });
    expect(await bench.runner().workOff()).toEqual(['first', 1, 2, 3, 'last']);
  });

  it('lets keys take turns, however many jobs one of them has', async () => {
    const bench = new Bench({ perNode: 1 });
    for (const key of 'xxxxxyyz') await bench.add('a', key, { key });
    expect((await bench.runner().workOff()).join('')).toBe('xyzxyxxx');
  });

  it('holds a delayed job back until its time, and then answers the runner that waits', async () => {
    const bench = new Bench();
    const id = await bench.add('a', 1, { delay: 1_234 });
    await bench.add('a', 2, { at: new Date(bench.now + 60_000) });
    const answer = bench.runner().say({ wait: true });
    await bench.clock.pass(1_233);
    expect(await bench.queue.get(id)).toMatchObject({ state: 'delayed' });
    await bench.clock.pass(1);
    expect((await answer).start.map(argsOf)).toEqual([1]);
  });

  it.each([
    ['of one name, after a restart', 'a', true],
    ['of several names', 'b', false],
    ['of several names, after a restart', 'b', true],
  ])('is that in which they came due, for delayed and retried jobs %s', async (_, other, restarts) => {
    const bench = new Bench({ perNode: 1 });
    const runner = bench.runner();
    await bench.add(other, 6, { backoff: { first: 1_000 } });
    await runner.end((await runner.take())[0]!, threw());
    await bench.add('a', 5, { delay: 300 });
    await bench.add(other, 4, { delay: 250 });
    await bench.add(other, 2, { delay: 100 });
    await bench.add('a', 1);
    await bench.clock.pass(200);
    await bench.add('a', 3);
    await bench.clock.pass(1_000);
    if (restarts) bench.restart();
    expect((await bench.queue.stats()).oldest).toBe(1_200);
    expect(await runner.workOff()).toEqual([1, 2, 3, 4, 5, 6]);
  });

  it.each(sources)('counts a cancelled job from its retry, also after a restart from the %s', async (from) => {
    const bench = new Bench({ perNode: 1 });
    const id = await bench.add('a', 2);
    await bench.queue.cancel(id);
    await bench.add('a', 1, { delay: 100 });
    await bench.clock.pass(200);
    await bench.queue.retry(id);
    await bench.add('a', 3);
    bench.restartFrom(from);
    expect(await bench.runner().workOff()).toEqual([1, 2, 3]);
  });

  it.each([1, 3])('keeps the places of a key with %i jobs that their node has refused', async (concurrency) => {
    const bench = new Bench({ perKey: { concurrency } });
    for (const at of [3, 2, 1]) await bench.add('a', at, { key: 'ada', delay: at * 10 });
    await bench.clock.pass(100);
    await bench.add('a', 4, { key: 'ada' });
    const runner = bench.runner();
    for (const start of await runner.take()) await runner.end(start, { is: 'refused', ms: 500 });
    expect(await runner.workOff()).toEqual([1, 2, 3, 4]);
  });

  it('gives a node only jobs that it has, and names those that no node takes', async () => {
    const bench = new Bench();
    await bench.add('b', 'new');
    await bench.add('a', 'old');
    expect(await bench.runner('old', ['a']).workOff()).toEqual(['old']);
    expect(await bench.queue.stats()).toMatchObject({ waiting: 1, unserved: ['b'] });
    expect(await bench.runner('new').workOff()).toEqual(['new']);
  });

  it('calls no job of its own module unserved before the runners have had time to ask', async () => {
    const bench = new Bench();
    await bench.add('a', 1);
    bench.restart();
    expect(await bench.queue.stats()).toMatchObject({ nodes: [], unserved: [] });
    await bench.clock.pass(6_000);
    expect(await bench.queue.stats()).toMatchObject({ nodes: [], unserved: ['a'] });
  });

  it('spreads a burst over the runners that wait', async () => {
    const bench = new Bench();
    const answers = ['n1', 'n2'].map((name) => bench.runner(name).say({ wait: true }));
    await bench.soon(Promise.all([1, 2, 3, 4].map((n) => bench.queue.add('a', n))));
    expect((await Promise.all(answers)).map(({ start }) => start.length)).toEqual([2, 2]);
  });

  it('shows both nodes of one name in two copies of a service', async () => {
    const bench = new Bench();
    const runners = [bench.runner('one'), bench.runner('other')];
    for (const runner of [...runners, ...runners]) {
      bench.clock.advance(1);
      await runner.say({ node: 'n1' });
    }
    expect(bench.owner.stats().nodes).toHaveLength(2);
  });

  it('shows a node once that has just restarted, with the jobs of both its runners', async () => {
    const bench = new Bench({ perNode: 1 });
    for (const runner of ['before', 'after']) {
      await bench.add('a', runner);
      await bench.runner(runner).say({ node: 'n1' });
    }
    expect(bench.owner.stats().nodes).toEqual([{ node: 'n1', running: 2 }]);
  });
});

describe('Limits', () => {
  it('hold over all nodes and through a restart, and a slot is free exactly when its attempt has ended', async () => {
    const bench = new Bench({ concurrency: 3, perKey: { concurrency: 1 } });
    for (const key of 'xxyzw') await bench.add('a', key, { key });
    const [one, two] = [bench.runner('n1'), bench.runner('n2')];
    const starts = await one.take();
    expect(starts.map(argsOf)).toEqual(['x', 'y', 'z']);
    bench.restart();
    expect(await two.take()).toEqual([]);
    await one.end(starts[1]!);
    await one.end(starts[2]!);
    expect((await two.take()).map(argsOf)).toEqual(['w']);
    await one.end(starts[0]!);
    expect((await two.take()).map(argsOf)).toEqual(['x']);
  });

  it('let no more jobs start within any window than a rate says, also after a restart', async () => {
    const bench = new Bench({ rate: { max: 3, ms: 1_000 }, perKey: { rate: { max: 1, ms: 400 } } });
    for (const key of 'xxxxyzwv') await bench.add('a', key, { key });
    const runner = bench.runner();
    const at = async (ms: number): Promise<string> => {
      await bench.clock.pass(ms - bench.clock.now());
      bench.snapshot();
      bench.restart();
      return (await runner.workOff()).map(String).sort().join('');
    };
    expect([await at(0), await at(999), await at(1_000), await at(2_000), await at(2_399), await at(2_400)]).toEqual([
      'xyz',
      '',
      'vwx',
      'x',
      '',
      'x',
    ]);
  });

  it.each(sources)('start nothing while the queue is paused, also after a restart (%s)', async (source) => {
    const bench = new Bench();
    await bench.queue.pause();
    await bench.add('a', 1);
    bench.restartFrom(source);
    const runner = bench.runner();
    expect(await runner.take()).toEqual([]);
    await bench.queue.resume();
    expect(await runner.workOff()).toEqual([1]);
  });

  it('make a full queue refuse a job with an error, and take the others of the same message', async () => {
    const bench = new Bench({ maxJobs: 2, maxBytes: 1_000 });
    const adds = [1, 'x'.repeat(1_000), 2, 3].map((args) => bench.queue.add('a', args));
    const outcomes = await bench.soon(Promise.allSettled(adds));
    const codes = outcomes.map((one) => (one.status === 'rejected' ? one.reason.code : 'added'));
    expect(codes).toEqual(['added', 'full', 'added', 'full']);
  });
});

describe('Attempts', () => {
  it('are repeated after a pause that doubles, and the job is kept with all errors when they are used up', async () => {
    const bench = new Bench({ attempts: 3, backoff: { first: 1_000 } });
    const id = await bench.add('a');
    const runner = bench.runner();
    for (const [attempt, pause] of [
      [1, 1_000],
      [2, 2_000],
      [3, 0],
    ] as const) {
      const [start] = await runner.take();
      expect(start).toMatchObject({ attempt, attempts: 3 });
      await runner.end(start!, threw(`error ${attempt}`));
      await bench.clock.pass(pause / 2 - 1);
      expect(await runner.take()).toEqual([]);
      await bench.clock.pass(pause / 2 + 1);
    }
    const { state, attempts } = (await bench.queue.get(id))!;
    expect([state, ...attempts.map(({ error }) => error?.message)]).toEqual([
      'failed',
      'error 1',
      'error 2',
      'error 3',
    ]);
    await expect(bench.queue.result(id)).rejects.toMatchObject({ code: 'failed', cause: { message: 'error 3' } });
    expect(await bench.queue.retryAll()).toBe(1);
    expect(await runner.take()).toMatchObject([{ id, attempt: 1 }]);
  });

  it('end at a final error', async () => {
    const bench = new Bench();
    const [id, runner] = [await bench.add('a'), bench.runner()];
    await runner.end((await runner.take())[0]!, { is: 'failed', error: { name: 'Error', message: '' }, isFinal: true });
    expect(await bench.queue.get(id)).toMatchObject({ state: 'failed' });
  });

  it('do not count if the job says "later" or is interrupted, and crashes have their own count', async () => {
    const bench = new Bench({ attempts: 1, crashes: 2 });
    const [id, runner] = [await bench.add('a'), bench.runner()];
    const outcomes = [
      { is: 'later', ms: 0 },
      { is: 'interrupted' },
      { is: 'refused', ms: 0 },
      crashed,
      crashed,
    ] as const;
    const alone: boolean[] = [];
    for (const outcome of outcomes) {
      const [start] = await runner.take();
      alone.push(start!.alone);
      await runner.end(start!, outcome);
    }
    const { state, attempts } = (await bench.queue.get(id))!;
    expect([state, ...attempts.map(({ outcome }) => outcome)]).toEqual([
      'failed',
      'later',
      'interrupted',
      'crashed',
      'crashed',
    ]);
    expect(alone).toEqual([false, false, false, false, true]);
  });
});

describe('The lease of a runner', () => {
  /** The default lease and the played runner's time to die. */
  const holdMs = 30_000;

  it('keeps a job for as long as it is renewed', async () => {
    const bench = new Bench();
    await bench.add('a');
    const [busy, other] = [bench.runner('n1'), bench.runner('n2')];
    await busy.take();
    for (let round = 0; round < 10; round += 1) {
      await bench.clock.pass(15_000);
      expect(await busy.say()).toMatchObject({ lease: 20_000, start: [], kill: [] });
      expect(await other.take()).toEqual([]);
    }
  });

  it('returns the job of a silent runner when it is surely dead, and refuses its late result', async () => {
    const bench = new Bench();
    const [id, silent, other] = [await bench.add('a'), bench.runner('n1'), bench.runner('n2')];
    const [first] = await silent.take();
    bench.clock.advance(holdMs);
    expect(await other.take()).toEqual([]);
    bench.clock.advance(2_000);
    const [second] = await other.take();
    expect(second!.fence).toBeGreaterThan(first!.fence);
    expect(await silent.say()).toMatchObject({ lease: undefined, kill: [first!.fence] });
    await silent.end(first!, done('late'));
    await other.end(second!, done('in time'));
    expect(await bench.queue.result(id)).toBe('in time');
  });

  it('is waited for in full by a new activation, even if that has a shorter one', async () => {
    const bench = new Bench();
    await bench.add('a');
    await bench.runner('n1').take();
    bench.clock.advance(25_000);
    bench.restart({ lease: 1_000 });
    bench.clock.advance(holdMs);
    const other = bench.runner('n2');
    expect(await other.take()).toEqual([]);
    bench.clock.advance(2_000);
    expect(await other.take()).toHaveLength(1);
  });

  it('is granted only together with a write to the log, which a replaced activation could not make', async () => {
    const bench = new Bench();
    await bench.add('a');
    const runner = bench.runner();
    await runner.take();
    for (const ms of [0, 10, 5_000, 0]) {
      bench.clock.advance(ms);
      const { logged } = bench.table;
      const { lease } = await runner.say();
      expect(lease !== undefined).toBe(bench.table.logged > logged);
    }
  });

  it('is not waited for when the next runner of the node says that the jobs are dead', async () => {
    const bench = new Bench();
    const id = await bench.add('a');
    await bench.runner('before').take();
    expect((await bench.runner('after').say({ dead: ['before'] })).start).toHaveLength(1);
    expect(await bench.queue.get(id)).toHaveProperty('attempts.0.error.message', expect.stringContaining('its runner'));
  });

  it('however long, parks a message for at most 2 s, since the queue cannot move to another node meanwhile', async () => {
    const bench = new Bench({ lease: 600_000 });
    let isAnswered = false;
    void bench
      .runner()
      .say({ wait: true })
      .then(() => (isAnswered = true));
    await bench.clock.pass(2_100);
    expect(isAnswered).toBe(true);
  });

  it('leaves a margin for a runner whose clock is slower', async () => {
    const bench = new Bench();
    await bench.add('a');
    await bench.runner('slow').take();
    bench.clock.advance(1.04 * holdMs);
    expect(await bench.runner('other').take()).toEqual([]);
  });

  it('is not given for a late message of a runner that is known to be dead', async () => {
    const bench = new Bench();
    const late = bench.runner('before').say({ wait: true });
    const after = bench.runner('after');
    await after.say({ dead: ['before'] });
    await bench.add('a');
    expect(await after.take()).toHaveLength(1);
    bench.clock.advance(3_000);
    expect(await late).toMatchObject({ lease: undefined, start: [], kill: [] });
  });

  it('does not hold a job whose answer was lost, but one whose answer is on its way', async () => {
    const bench = new Bench();
    const [id, runner] = [await bench.add('a'), bench.runner()];
    await bench.owner.work(runner.message());
    await runner.say({ settled: 0, jobs: [] });
    expect(await bench.queue.get(id)).toMatchObject({ state: 'running' });
    await runner.say({ jobs: [] });
    expect(await bench.queue.get(id)).toMatchObject({ state: 'waiting', attempts: [] });
  });

  it('gets no job for a message that a later one has overtaken', async () => {
    const bench = new Bench();
    const runner = bench.runner();
    const early = runner.message();
    await runner.say({ jobs: [] });
    await bench.add('a');
    expect((await bench.owner.work(early)).start).toEqual([]);
  });
});

describe('Cancelling', () => {
  it('finishes a waiting or delayed job at once', async () => {
    const bench = new Bench();
    for (const id of [await bench.add('a'), await bench.add('a', 1, { delay: 10 })]) {
      expect(await bench.queue.cancel(id)).toBe(true);
      await expect(bench.queue.result(id)).rejects.toMatchObject({ code: 'cancelled' });
    }
    await bench.clock.pass(1_000);
    expect(await bench.runner().take()).toEqual([]);
  });

  it('tells the runner at once, and resolves only when the job is dead', async () => {
    const bench = new Bench();
    const [id, runner] = [await bench.add('a'), bench.runner()];
    const [start] = await runner.take();
    const told = runner.say({ wait: true });
    let isOver = false;
    const cancelled = bench.queue.cancel(id).finally(() => (isOver = true));
    expect((await told).kill).toEqual([start!.fence]);
    await bench.clock.pass(12_000);
    expect(isOver).toBe(false);
    await runner.end(start!, { is: 'interrupted' });
    expect(await cancelled).toBe(true);
  });

  it('says so if the job has completed first', async () => {
    const bench = new Bench();
    const [id, runner] = [await bench.add('a'), bench.runner()];
    const [start] = await runner.take();
    const cancelled = bench.queue.cancel(id);
    await runner.end(start!, done(7));
    expect([await cancelled, await bench.queue.result(id)]).toEqual([false, 7]);
  });
});

describe('A second job of a unique name', () => {
  it('is dropped while the first waits or runs, and not afterwards', async () => {
    const bench = new Bench();
    const add = (args: number): Promise<unknown> => bench.soon(bench.queue.add('a', args, { unique: 'u' }));
    const [id, runner] = [await bench.add('a', 1, { unique: 'u' }), bench.runner()];
    expect(await add(2)).toEqual({ id, isNew: false });
    const [start] = await runner.take();
    expect(await add(3)).toEqual({ id, isNew: false });
    await runner.end(start!);
    expect(await add(4)).toMatchObject({ isNew: true });
  });

  it.each(sources)('is dropped for the duration of the name, although the first has finished (%s)', async (source) => {
    const bench = new Bench();
    const unique = { name: 'u', ms: 60_000 };
    const id = await bench.add('a', 1, { unique });
    await bench.runner().workOff();
    bench.restartFrom(source);
    bench.clock.advance(59_999);
    expect(await bench.add('a', 2, { unique })).toBe(id);
    bench.clock.advance(1);
    expect(await bench.add('a', 3, { unique })).not.toBe(id);
  });

  it('runs when the first one is cancelled while it waits for a retry', async () => {
    const bench = new Bench();
    const unique = { name: 'u', second: 'after' } as const;
    const [first, runner] = [await bench.add('a', 1, { unique }), bench.runner()];
    const [start] = await runner.take();
    await bench.add('a', 2, { unique });
    await runner.end(start!, threw());
    expect(await runner.take()).toEqual([]);
    await bench.queue.cancel(first);
    expect(await runner.workOff()).toEqual([2]);
  });

  it('counts as delayed behind another, until it is due', async () => {
    const bench = new Bench();
    const unique = { name: 'u', second: 'after' } as const;
    await bench.add('a', 1, { unique });
    await bench.runner().take();
    await bench.add('a', 2, { unique, delay: 1_000 });
    expect(await bench.queue.stats()).toMatchObject({ running: 1, waiting: 0, delayed: 1 });
    bench.clock.advance(1_000);
    expect(await bench.queue.stats()).toMatchObject({ running: 1, waiting: 1, delayed: 0 });
  });

  it.each([
    ['after', [1, 3]],
    ['replace', [2, 4]],
  ] as const)('with "%s" runs once after a running one, never beside it', async (second, ran) => {
    const bench = new Bench();
    const add = (args: number): Promise<string> => bench.add('a', args, { unique: { name: 'u', second } });
    expect(await add(1)).toBe(await add(2));
    const runner = bench.runner();
    const [start] = await runner.take();
    expect(await add(3)).toBe(await add(4));
    bench.restart();
    expect(await runner.take()).toEqual([]);
    await runner.end(start!);
    expect([argsOf(start!), ...(await runner.workOff())]).toEqual(ran);
  });
});

describe('Finished jobs', () => {
  it('are removed by number and by age, but not within 5 s', async () => {
    const bench = new Bench({ attempts: 1, keep: { completed: { count: 1 }, failed: { ms: 60_000 } } });
    const runner = bench.runner();
    await bench.add('a');
    await runner.end((await runner.take())[0]!, threw());
    for (const n of [1, 2, 3]) await bench.add('a', n);
    await runner.workOff();
    const after = async (ms: number): Promise<unknown> => (bench.clock.advance(ms), bench.queue.stats());
    expect(await after(4_900)).toMatchObject({ completed: 3, failed: 1 });
    expect(await after(200)).toMatchObject({ completed: 1, failed: 1 });
    expect(await after(56_000)).toMatchObject({ completed: 1, failed: 0 });
  });
});

describe('Rows of the inbox', () => {
  const row = (id: string, more = {}) => ({ id, job: 'a', args: packValue(id, 'args'), ...more });

  it.each(sources)(
    'become jobs once, although a new activation sees them again after they were worked off and removed (%s)',
    async (source) => {
      const bench = new Bench({ keep: { completed: { count: 0 } } });
      expect(bench.owner.fromInbox([row('1')])).toEqual(['1']);
      const runner = bench.runner();
      expect(await runner.workOff()).toEqual(['1']);
      bench.clock.advance(10_000);
      bench.restartFrom(source);
      expect(bench.owner.fromInbox([row('1'), row('2')])).toEqual(['1', '2']);
      expect(await runner.workOff()).toEqual(['2']);
    },
  );

  it('stay there while the queue is full, and are found by their ids if they are duplicates or unreadable', async () => {
    const bench = new Bench({ maxJobs: 1 });
    const unique = { name: 'u' };
    const rows = [row('1', { unique }), row('2', { unique }), row('3', { problem: 'It is no job.' }), row('4')];
    expect(bench.owner.fromInbox(rows)).toEqual(['1', '2', '3']);
    const states = await Promise.all(rows.map(async ({ id }) => (await bench.queue.get(id))?.state));
    expect(states).toEqual(['waiting', 'cancelled', 'failed', undefined]);
  });
});

describe('A runner that prefetches jobs', () => {
  async function taken(options: object, jobOptions: object = {}): Promise<unknown[]> {
    const bench = new Bench({ perNode: 1, ...options });
    for (const n of [1, 2, 3, 4]) await bench.add('a', n, jobOptions);
    return (await bench.runner().say({ ahead: 2 })).start.map(argsOf);
  }

  it('gets them, unless they would use up a limit of the cluster or their only try', async () => {
    const rate = { max: 10, ms: 1_000 };
    expect(await taken({})).toEqual([1, 2, 3]);
    for (const limited of [{ concurrency: 10 }, { rate }, { perKey: { rate } }, { crashes: 1 }])
      expect(await taken(limited, { key: 'x' })).toEqual([1]);
  });

  it('can give them back, and they keep their order', async () => {
    const bench = new Bench({ perNode: 1 });
    for (const n of [1, 2, 3, 4]) await bench.add('a', n);
    await bench.owner.work(bench.runner('n1').message({ ahead: 2 }));
    await bench.runner('n1').say({ serial: 2, settled: 1, jobs: [] });
    expect(await bench.runner('n2').workOff()).toEqual([1, 2, 3, 4]);
  });
});

it('A snapshot has the keys of stored values that are still to be removed', () => {
  const bench = new Bench();
  bench.table.apply(['storing', 'key']);
  bench.restartFrom('snapshot');
  expect([...bench.table.loose]).toEqual(['key']);
});
