import { describe, expect, it } from 'vitest';
import { argsOf, Bench, crashed, done, sources, threw } from '../../test/bench.ts';
import type { FailedJob, Question, Start } from '../protocol.ts';
import { inquireAbout } from '../runner/parents.ts';
import { packValue } from '../values.ts';

/** Lets an attempt add children and wait for them. Resolves when the queue knows of the wait. */
async function split(bench: Bench, parent: Start, pages: readonly unknown[], options = {}) {
  const queue = bench.queueIn(parent);
  const children = await bench.soon(Promise.all(pages.map((page) => queue.add('b', page, options))));
  const results = Promise.allSettled(children.map((child) => child.result()));
  await bench.clock.settle();
  return { ids: children.map(({ id }) => id), results };
}

describe('A queued job that waits for its children', () => {
  const limits = [{ perNode: 1 }, { concurrency: 1 }, { perKey: { concurrency: 1 } }];
  it.each(limits.flatMap((limit) => sources.map((source) => [limit, source] as const)))(
    'lends its slot to one of them at a time, and not to another parent (%j, %s)',
    async (limit, source) => {
      const bench = new Bench(limit);
      for (const name of ['first', 'second']) await bench.add('a', name, { key: 'k', priority: 255 });
      const runner = bench.runner();
      const [parent] = await runner.take();
      await split(bench, parent!, [1, 2], { key: 'k' });
      bench.restartFrom(source);
      for (const page of [1, 2]) {
        const starts = await runner.take();
        expect(starts.map(argsOf)).toEqual([page]);
        await runner.end(starts[0]!);
      }
      expect(await runner.take()).toEqual([]);
      await runner.end(parent!);
      expect(await runner.workOff()).toEqual(['second']);
    },
  );

  it("lends the slot of its key to another parent's child, since each may need the other's", async () => {
    const bench = new Bench({ perKey: { concurrency: 1 } });
    for (const key of ['ann', 'bob']) await bench.add('a', key, { key });
    const runner = bench.runner();
    const [ann, bob] = await runner.take();
    await split(bench, ann!, ['for ann'], { key: 'bob' });
    await split(bench, bob!, ['for bob'], { key: 'ann' });
    expect(new Set((await runner.take()).map(argsOf))).toEqual(new Set(['for ann', 'for bob']));
  });

  it('does not lend the slot of its key to a job that only a service waits for', async () => {
    const bench = new Bench({ perKey: { concurrency: 1 } });
    await bench.add('a', 'parent', { key: 'k' });
    const runner = bench.runner();
    await split(bench, (await runner.take())[0]!, ['child']);
    void bench.queue.result(await bench.add('a', 'stranger', { key: 'k' }));
    await bench.clock.settle();
    expect((await runner.say({ minUrgency: 0.5 })).start.map(argsOf)).toEqual(['child']);
  });

  it('runs a tree depth first, so that the waiting jobs stay few', async () => {
    const bench = new Bench({ concurrency: 1 });
    await bench.add('a');
    const runner = bench.runner();
    await split(bench, (await runner.take())[0]!, ['left', 'right']);
    await split(bench, (await runner.take())[0]!, ['leaf'], { delay: 1_000 });
    expect(await runner.take()).toEqual([]);
    await bench.clock.pass(1_000);
    expect((await runner.take()).map(argsOf)).toEqual(['leaf']);
  });

  it.each(sources)('finds them again after a crash: the completed stay, the failed run again (%s)', async (source) => {
    const bench = new Bench({ attempts: 1, keep: { completed: { count: 0 }, failed: { count: 0 } }, lease: 600_000 });
    await bench.add('a');
    const runner = bench.runner();
    const [parent] = await runner.take();
    const { ids } = await split(bench, parent!, ['same', 'same']);
    const [one, two] = await runner.take();
    await runner.end(one!, done('kept'));
    await runner.end(two!, threw());
    await runner.end(parent!, crashed);
    bench.restartFrom(source);
    await bench.clock.pass(10_000);
    const [again] = await runner.take();
    const second = await split(bench, again!, ['same', 'same']);
    expect(second.ids).toEqual(ids);
    const starts = await runner.take();
    expect(starts.map(({ id }) => id)).toEqual([ids[1]]);
    await runner.end(starts[0]!, done('again'));
    expect(await bench.soon(second.results)).toMatchObject([{ value: 'kept' }, { value: 'again' }]);
    await runner.end(again!);
    await bench.clock.pass(10_000);
    expect(bench.table.completed.size + bench.table.families.size).toBe(0);
  });

  it('takes them along when it is cancelled, but not a child that it does not wait for', async () => {
    const bench = new Bench();
    const id = await bench.add('a');
    const runner = bench.runner();
    const [parent] = await runner.take();
    const free = await bench.soon(bench.queueIn(parent).add('a', 'free'));
    const { ids } = await split(bench, parent!, [1]);
    bench.owner.ask({ op: 'cancel', id });
    await runner.end(parent!, { is: 'interrupted' });
    expect(await bench.queue.get(ids[0]!)).toMatchObject({ state: 'cancelled' });
    expect(await bench.queue.get(free.id)).toMatchObject({ state: 'waiting' });
  });

  it('is refused a wait for itself, for its parent, and for a job behind its own unique name', async () => {
    const bench = new Bench();
    const id = await bench.add('a', 0, { unique: 'u' });
    const runner = bench.runner();
    const [parent] = await runner.take();
    const refused = { code: 'deadlock' };
    await expect(bench.soon(bench.queueIn(parent).result(id))).rejects.toMatchObject(refused);
    expect(await (await split(bench, parent!, [1], { unique: 'u' })).results).toMatchObject([{ reason: refused }]);
    await split(bench, parent!, [2]);
    const [child] = await runner.take();
    await expect(bench.soon(bench.queueIn(child).result(id))).rejects.toMatchObject(refused);
  });

  it('adds ordinary jobs to a queue on a node of 0.6', async () => {
    const bench = new Bench();
    await bench.add('a');
    bench.isOld = true;
    const runner = bench.runner();
    const { results } = await split(bench, (await runner.take())[0]!, [1]);
    await runner.end((await runner.take())[0]!, done('page'));
    expect(await bench.soon(results)).toMatchObject([{ value: 'page' }]);
  });
});

describe.each(sources)('A child (restart from the %s)', (source) => {
  /** A parent runs, and its child has used up its attempts. */
  async function withFailedChild(options = {}) {
    const bench = new Bench({ attempts: 1, onFailed: 'a' });
    const runner = bench.runner();
    await bench.add('a');
    const [parent] = await runner.take();
    const { ids } = await split(bench, parent!, [1], options);
    await runner.end((await runner.take())[0]!, threw('of the child'));
    bench.restartFrom(source);
    return { bench, runner, parent: parent!, id: ids[0]! };
  }

  it("triggers no onFailed if its parent's next attempt lets it succeed", async () => {
    const { bench, runner, parent } = await withFailedChild();
    await runner.end(parent, crashed);
    const starts = await runner.take();
    expect(starts.map(({ id }) => id)).toEqual([parent.id]);
    await split(bench, starts[0]!, [1]);
    expect(await runner.workOff()).toEqual([1]);
    await runner.end(starts[0]!);
    expect(await runner.take()).toEqual([]);
  });

  it.each(['completes', 'fails', 'is cancelled', 'is removed', 'loses it'])(
    'triggers onFailed once when its parent %s',
    async (how) => {
      const { bench, runner, parent, id } = await withFailedChild();
      expect(await runner.take()).toEqual([]);
      if (how === 'loses it') await bench.queue.remove(id);
      await runner.end(parent, { fails: threw(), completes: done(), 'loses it': done() }[how] ?? crashed);
      if (how === 'is cancelled') await bench.queue.cancel(parent.id);
      if (how === 'is removed') await bench.queue.removeAll({ state: 'waiting', job: 'a' });
      await bench.queue.remove(id);
      const failures = (await runner.workOff()) as FailedJob[];
      expect(failures.filter((one) => one.id === id)).toMatchObject([{ args: 1, error: { message: 'of the child' } }]);
    },
  );

  it('triggers onFailed when its parent in another queue has finished', async () => {
    const bench = new Bench({ attempts: 1, onFailed: 'b' });
    const runner = bench.runner();
    const job = { id: 'child', job: 'a', args: packValue(1, 'args'), parent: 'other/parent' };
    bench.owner.add({ sender: 's', serial: 1, jobs: [job] });
    await runner.end((await runner.take())[0]!, threw());
    bench.restartFrom(source);
    expect(await runner.take()).toEqual([]);
    bench.owner.ask({ op: 'release', parents: [[job.parent, false]] });
    expect(await runner.workOff()).toMatchObject([{ id: 'child' }]);
  });

  it.each([undefined, 'b'])('of the job of onFailed triggers only an onFailed of its own (%s)', async (onFailed) => {
    const bench = new Bench({ attempts: 1, onFailed: 'a' });
    const runner = bench.runner();
    await bench.add('a');
    await runner.end((await runner.take())[0]!, threw());
    for (const options of [{ onFailed }, {}]) {
      bench.restartFrom(source);
      const start = (await runner.take()).find(({ job }) => job === 'a');
      await bench.soon(bench.queueIn(start).add('a', 'mail', options));
      await runner.end(start!, threw());
    }
    for (const start of await runner.take()) await runner.end(start, threw());
    expect(await runner.take()).toEqual([]);
    expect(bench.table.failed.size).toBe(onFailed === undefined ? 4 : 5);
  });

  it.each(['failed', 'cancelled'])('with an own id runs again when its %s parent is retried', async (state) => {
    const bench = new Bench({ attempts: 1 });
    const runner = bench.runner();
    const id = await bench.add('a');
    const [parent] = await runner.take();
    await split(bench, parent!, [1], { id: 'page' });
    if (state === 'failed') await runner.end((await runner.take())[0]!, threw());
    else bench.owner.ask({ op: 'cancel', id });
    await runner.end(parent!, threw());
    bench.restartFrom(source);
    await bench.add('a', 'stranger');
    await split(bench, (await runner.take())[0]!, [1], { id: 'page' });
    expect(await bench.queue.get('page')).toMatchObject({ state });
    await bench.queue.retry(id);
    await split(bench, (await runner.take())[0]!, [1], { id: 'page' });
    expect(await runner.workOff()).toEqual([1]);
  });

  it.each([
    ['a sibling', [1, 2], { unique: 'u' }],
    ['a stranger with its unique name', [2], { unique: 'u' }],
    ['a stranger with its id', [2], { id: 'page' }],
  ])('is not repeated if %s has stood for it', async (_, pages, options) => {
    const bench = new Bench({ keep: { completed: { count: 0 } }, lease: 600_000 });
    const runner = bench.runner();
    await bench.add('a');
    const [parent] = await runner.take();
    if (pages.length === 1) await bench.add('b', 1, options);
    const { ids } = await split(bench, parent!, pages, options);
    expect(await runner.workOff()).toEqual([1]);
    await runner.end(parent!, crashed);
    bench.restartFrom(source);
    await bench.clock.pass(10_000);
    const [again] = await runner.take();
    expect((await split(bench, again!, pages, options)).ids).toEqual(ids);
    expect(await runner.take()).toEqual([]);
    await runner.end(again!);
    await bench.clock.pass(10_000);
    expect(bench.table.completed.size).toBe(0);
  });

  it.each([true, false])(
    'in another queue is cancelled with a removed parent, if that was: %s',
    async (isCancelled) => {
      const bench = new Bench();
      const runner = bench.runner();
      const id = await bench.add('a');
      const { fence } = (await runner.take())[0]!;
      bench.owner.ask({ op: 'wait', parent: `/${id}`, fence, begun: [], ended: [], waitsElsewhere: true });
      if (isCancelled) bench.owner.ask({ op: 'cancel', id });
      await runner.end({ id, fence }, isCancelled ? { is: 'interrupted' } : done());
      await bench.queue.remove(id);
      bench.restartFrom(source);
      const told: Question[] = [];
      await inquireAbout([`uploads/${id}`], 'pages', async (queue, question) =>
        queue === 'uploads' ? bench.owner.ask(question) : told.push(question),
      );
      expect(told).toEqual([{ op: 'release', parents: [[`uploads/${id}`, isCancelled]] }]);
    },
  );
});

it('A child with a File is found again by its name and bytes, whenever the File was made', async () => {
  const bench = new Bench();
  await bench.add('a');
  const [parent] = await bench.runner().take();
  const isNew = async (text: string, name: string, lastModified: number): Promise<boolean> => {
    const added = bench.queueIn(parent).add('b', { file: new File([text], name, { lastModified }) });
    await new Promise((resolve) => setImmediate(resolve));
    return (await bench.soon(added)).isNew;
  };
  expect(await isNew('page', 'p.pdf', bench.now)).toBe(true);
  expect(await isNew('page', 'p.pdf', bench.now + 1)).toBe(false);
  expect(await isNew('page', 'q.pdf', bench.now)).toBe(true);
  expect(await isNew('other', 'p.pdf', bench.now)).toBe(true);
});
