import { Child } from '@muster/testkit/chaos';
import { spawn } from 'node:child_process';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Cluster } from 'muster';
import { Engine, resultOf } from '@muster/workflow';
import { documentSuite } from '../../features/workflow/test/document-suite.ts';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { failureOf, until, within } from '../harness/wait.ts';

const jobs = fileURLToPath(new URL('../fixtures/jobs/engine.mjs', import.meta.url));
const lab = new Lab({ spares: 0, timeouts: 'real' });
let cluster: Cluster;
beforeAll(async () => {
  const nodes = await lab.nodes(['a', 'b'], { jobs });
  cluster = await lab.cluster(nodes.map(({ address }) => address));
});
afterAll(() => lab.close());

/** The names that checkpoints have left in the document, with the attempt that did. */
async function marks(engine: Engine): Promise<string[]> {
  const nodes = await engine.document.find('/[@mark]');
  return nodes.map(({ name, fields }) => `${name} ${String(fields['attempt'])}`);
}

documentSuite('on a cluster', () => ({
  open: (name) => new Engine(cluster, { run: `document-${name}` }).document,
}));

describe('Nodes of a document that are larger than a message together', () => {
  const names = ['a', 'b', 'c'];
  const text = 'x'.repeat(6e6);
  let document: Engine['document'];
  beforeAll(async () => {
    ({ document } = new Engine(cluster, { run: 'large-nodes' }));
    for (const name of names) await document.update((change) => change.insert(change.root, { name, fields: { text } }));
  });

  it('are all in an answer, with the changes of the transaction that asks', async () => {
    const change = document.begin();
    change.insert(change.root, { fields: { text: 'own' } });
    const texts = await change.values('/*.text');
    expect(texts.map((one) => String(one).length)).toEqual([6e6, 6e6, 6e6, 3]);
    await change.abort();
  });

  it('reach a late watcher as one step', async () => {
    const steps = document.watch({ after: 0 })[Symbol.asyncIterator]();
    const step = await steps.next();
    await steps.return?.();
    expect(step.done === true ? [] : step.value.changes.map(({ node }) => node?.name)).toEqual(names);
  });
});

describe('A run', () => {
  it('completes its checkpoints in order, each with its changes, and then has nothing to do', async () => {
    const engine = new Engine(cluster, { run: 'order' });
    engine.register('one', { job: 'mark', args: { name: 'one', log: 1 } });
    engine.register('two', { job: 'mark', args: { name: 'two', log: 1 } });
    const handle = engine.execute();
    const percents: number[] = [];
    handle.on('progress', (percent) => percents.push(percent));
    expect(() => engine.register('late')).toThrow('executes the run now');
    expect(await handle.done).toEqual({ status: 'completed', failed: [] });
    expect(percents).toEqual(percents.toSorted((a, b) => a - b));
    expect(percents.at(-1)).toBe(100);
    expect(await marks(engine)).toEqual(['one 1', 'two 1']);
    expect((await engine.log()).map(({ message }) => message)).toEqual(['one 1', 'two 1']);
    expect((await engine.plan()).steps.map((step) => step.does)).toEqual(['keep', 'keep']);
    expect(await engine.execute().done).toEqual({ status: 'completed', failed: [] });
    expect(await marks(engine)).toEqual(['one 1', 'two 1']);
  });

  it('takes checkpoints whose arguments are larger than a message together, and checks each', async () => {
    const engine = new Engine(cluster, { run: 'large-arguments' });
    const load = 'x'.repeat(6e6);
    for (const name of ['one', 'two', 'three']) engine.register(name, { job: 'mark', args: { name, load } });
    expect(await engine.execute().done).toEqual({ status: 'completed', failed: [] });
    engine.register('four', { job: 'mark', args: { load } });
    await expect(engine.plan()).rejects.toThrow('The arguments of "four": name is missing');
  });

  it('rejects wrong arguments before anything runs', async () => {
    const engine = new Engine(cluster, { run: 'arguments' });
    engine.register('one', { job: 'mark', args: { name: 'one' } }).register('two', { job: 'mark', args: {} });
    expect(await failureOf(engine.execute().done)).toMatchObject({
      code: 'bad_options',
      message: expect.stringContaining('The arguments of "two": name is missing') as string,
    });
    expect(await marks(engine)).toEqual([]);
  });

  it('cancels a checkpoint in a busy loop, keeps all of its lines, and nothing that it did to the document', async () => {
    const engine = new Engine(cluster, { run: 'spins' });
    const begun = join(lab.dir, 'spins');
    engine.register('one', { job: 'mark', args: { name: 'one' } });
    engine.register('spin', { args: { lines: 7_000, begun } });
    const handle = engine.execute();
    await until('it spins', () => existsSync(begun));
    expect(await handle.cancel()).toEqual({ status: 'cancelled', failed: [] });
    expect(await engine.document.find('/never')).toEqual([]);
    expect((await engine.overview()).completed.map(({ name }) => name)).toEqual(['one']);
    const lines = await engine.log({ checkpoint: 'spin', count: 10_000 });
    expect(lines.map(({ message }) => message)).toEqual(Array.from({ length: 7_000 }, (_, n) => `spin ${n + 1}`));
    expect((await engine.plan()).steps.map((step) => step.does)).toEqual(['keep', 'run']);
  });

  it('says who failed, where, and what to do, and continues there', async () => {
    const engine = new Engine(cluster, { run: 'fails' });
    const ready = join(lab.dir, 'ready');
    engine.register('one', { job: 'mark', args: { name: 'one' } });
    engine.register('fails', { args: { until: ready }, retry: 1 });
    engine.register('two', { job: 'mark', args: { name: 'two' } });
    expect(await engine.execute().done.catch(resultOf)).toEqual({ status: 'failed', failed: ['fails'] });
    expect(await engine.errors()).toMatchObject(
      [1, 2].map((attempt) => ({
        ...{ checkpoint: 'fails', attempt, message: 'the disk is full', todo: 'Remove old files.' },
        node: expect.stringMatching(/^[ab]$/) as string,
      })),
    );
    writeFileSync(ready, '');
    expect(await new Engine(cluster, { run: 'fails' }).overview()).toMatchObject({ status: 'failed', isHeld: false });
    expect(await engine.execute().done).toEqual({ status: 'completed', failed: [] });
    expect(await marks(engine)).toEqual(['one 1', 'two 1']);
  });

  it('pauses, and another process continues it', async () => {
    const register = (engine: Engine) => {
      for (const name of ['one', 'two', 'three']) engine.register(name, { job: 'mark', args: { name } });
      return engine;
    };
    const first = register(new Engine(cluster, { run: 'pauses' }));
    expect(await first.execute({ pauseBefore: 'two' }).done).toEqual({ status: 'paused', failed: [] });
    const second = register(new Engine(cluster, { run: 'pauses' }));
    expect((await second.resumable()).map(({ isPossible }) => isPossible)).toEqual([true, true, false]);
    expect(await second.execute().done).toEqual({ status: 'completed', failed: [] });
    expect(await marks(second)).toEqual(['one 1', 'two 1', 'three 1']);
  });

  it('brings document, resources and the outside back when it starts again from an earlier checkpoint', async () => {
    const engine = new Engine(cluster, { run: 'returns' });
    const [file, news, ready] = ['data', 'news', 'repaired'].map((name) => join(lab.dir, name)) as [
      string,
      string,
      string,
    ];
    writeFileSync(file, 'begin ');
    const args = { file, copies: join(lab.dir, 'copies') };
    engine.resource('data', { snapshot: 'keepFile', restore: 'restoreFile', args });
    const data = { resources: ['data'] };
    engine.register('one', { job: 'append', args: { file, text: 'one ' }, ...data });
    engine.register('say', { job: 'announce', args: { file: news, text: 'done' }, compensate: 'takeBack' });
    engine.register('two', { job: 'mark', args: { name: 'two' } });
    engine.register('breaks', { job: 'fails', args: { until: ready, file }, ...data });
    expect(await engine.execute().done.catch(resultOf)).toEqual({ status: 'failed', failed: ['breaks'] });
    expect(readFileSync(file, 'utf8')).toBe('begin one ');
    writeFileSync(ready, '');
    expect(await engine.execute().done).toEqual({ status: 'completed', failed: [] });
    expect([readFileSync(file, 'utf8'), await marks(engine)]).toEqual(['begin one ', ['two 1']]);
    expect(await engine.execute({ from: 'one', pauseBefore: 'say' }).done).toEqual({ status: 'paused', failed: [] });
    expect(readFileSync(file, 'utf8')).toBe('begin one ');
    expect(readFileSync(news, 'utf8')).toBe('done\nnot done\n');
    expect(await marks(engine)).toEqual([]);
  });

  it('shows what a dry run would do, and keeps nothing of it', async () => {
    const engine = new Engine(cluster, { run: 'dry' });
    for (const name of ['one', 'two']) engine.register(name, { job: 'mark', args: { name } });
    expect(await engine.execute({ dryRun: true }).done).toEqual({ status: 'completed', failed: [] });
    expect([await marks(engine), (await engine.overview()).completed]).toEqual([[], []]);
  });

  it('keeps the lines of four jobs that write at the same time, in the order of each, as their levels say', async () => {
    const engine = new Engine(cluster, { run: 'lines' });
    const names = ['a', 'b', 'c', 'd'];
    for (const name of names) engine.register(name, { job: 'mark', args: { name, log: 2_000 }, parallel: true });
    const handle = engine.execute();
    handle.level('debug', 'b');
    await handle.done;
    for (const name of names) {
      const lines = await engine.log({ checkpoint: name, count: 10_000 });
      const all = Array.from({ length: 2_000 }, (_, n) => `${name} ${n + 1}`);
      expect(lines.map(({ message }) => message)).toEqual(name === 'b' ? all : all.filter((_, n) => n % 2 === 0));
    }
  });

  it('is executed by one process at a time; another one takes over when that is killed', async () => {
    const program = fileURLToPath(new URL('../fixtures/engine/execute.mjs', import.meta.url));
    const addresses = lab.workers.map(({ address }) => address);
    const go = join(lab.dir, 'taken');
    const child = new Child(
      spawn(process.execPath, [program, 'taken', go, lab.secret, ...addresses], { env: lab.env, stdio: 'pipe' }),
    );
    await until('the second checkpoint runs', () => child.output.includes('second running'));
    const engine = new Engine(cluster, { run: 'taken' });
    engine.register('first', { job: 'mark', args: { name: 'first' } });
    engine.register('second', { job: 'mark', args: { name: 'second', until: go } });
    engine.register('third', { job: 'mark', args: { name: 'third' } });
    expect(await failureOf(engine.execute().done)).toMatchObject({ code: 'busy' });
    child.signal('SIGKILL');
    await within('it is dead', 25_000, child.ended);
    await until('nobody has the run', async () => !(await engine.overview()).isHeld);
    expect(await engine.overview()).toMatchObject({ status: 'running', isHeld: false });
    writeFileSync(go, '');
    expect(await engine.execute().done).toEqual({ status: 'completed', failed: [] });
    expect(await marks(engine)).toEqual(['first 1', 'second 1', 'third 1']);
  });

  it('is taken from a process that lives, which then ends without another word in the document', async () => {
    const go = join(lab.dir, 'forced');
    const [old, next] = [0, 1].map(() => {
      const engine = new Engine(cluster, { run: 'forced' });
      return engine.register('one', { job: 'mark', args: { name: 'one', until: go } });
    }) as [Engine, Engine];
    const first = old.execute();
    const failure = failureOf(first.done);
    await until('it runs', async () => (await next.overview()).isHeld);
    const second = next.execute({ takeOver: true });
    second.on('step', ({ state }) => state === 'running' && writeFileSync(go, ''));
    expect(await second.done).toEqual({ status: 'completed', failed: [] });
    expect(await failure).toMatchObject({ code: 'taken_over' });
    expect(await marks(next)).toEqual(['one 1']);
  });

  it.each(['before', 'merged', 'recorded', 'answered'])(
    'has each change once if the owner of its document is killed in a commit: %s',
    async (step) => {
      const engine = new Engine(cluster, { run: `killed-${step}` });
      for (const name of ['one', 'two', 'three']) engine.register(name, { job: 'mark', args: { name } });
      await engine.execute({ pauseBefore: 'two' }).done;
      const file = join(lab.dir, `data-${String(await cluster.actor('runs', engine.run).call('where'))}`, 'die-at');
      writeFileSync(file, step);
      expect(await engine.execute().done).toEqual({ status: 'completed', failed: [] });
      expect(existsSync(file)).toBe(false);
      expect(await marks(engine)).toEqual(['one 1', 'two 1', 'three 1']);
      expect((await engine.overview()).completed.map(({ name }) => name)).toEqual(['one', 'two', 'three']);
    },
  );

  it('has every change if the owner of its document is killed while it writes a snapshot', async () => {
    const engine = new Engine(cluster, { run: 'killed-snapshot' });
    for (const name of ['one', 'two']) engine.register(name, { job: 'mark', args: { name, log: 100 } });
    await engine.execute({ pauseBefore: 'two' }).done;
    const files = ['a', 'b'].map((node) => join(lab.dir, `data-${node}`, 'die-in-snapshot'));
    for (const file of files) writeFileSync(file, '');
    await engine.document.update((change) => change.ensure('/after'));
    await until('it dies in a snapshot', () => files.some((file) => !existsSync(file)));
    expect(await engine.execute().done).toEqual({ status: 'completed', failed: [] });
    expect([await marks(engine), await engine.document.find('/after')]).toEqual([
      ['one 1', 'two 1'],
      [expect.anything()],
    ]);
    expect(await engine.log()).toHaveLength(100);
    for (const file of files) rmSync(file, { force: true });
  });
});

it('A run goes on elsewhere when the node of a checkpoint is lost', async () => {
  const nodes = await Promise.all(['c', 'd'].map((id) => lab.node(id, { jobs, args: ['--label', `name=${id}`] })));
  const both = await lab.cluster(nodes.map(({ address }) => address));
  // Calls go to the node that seems quicker, which may be the same for all.
  const [call, turns] = [both.call.bind(both), ['c', 'd', 'c', 'd'].map((name) => ({ prefer: [{ name }] }))];
  vi.spyOn(both, 'call').mockImplementation((job, args, options) => call(job, args, { ...options, ...turns.shift() }));
  const engine = new Engine(both, { run: 'lost' });
  const names = ['1', '2', '3', '4'];
  const go = join(lab.dir, 'lost');
  for (const name of names) engine.register(name, { job: 'mark', args: { name, until: go }, parallel: true });
  const handle = engine.execute();
  const states = new Set<string>();
  handle.on('step', ({ state }) => states.add(state));
  await until('they run', () => states.has('running'), 30_000);
  const owner = await both.actor('runs', 'lost').call('where');
  const other = nodes.find(({ id }) => id !== owner);
  const jobsThere = async () => JSON.stringify(await both.request(other?.id ?? '', 'jobs'));
  await until('a checkpoint runs there', async () => (await jobsThere()).includes('mark'));
  other?.signal('SIGKILL');
  await other?.ended;
  writeFileSync(go, '');
  expect(await handle.done).toEqual({ status: 'completed', failed: [] });
  expect((await engine.document.find('/[@mark]')).map(({ name }) => name).toSorted()).toEqual(names);
  expect(await engine.errors()).not.toEqual([]);
});

it('A checkpoint that a drain has killed is undone before it runs on another node', async () => {
  const start = (id: string) => lab.node(id, { jobs, set: { drain: 300 }, args: ['--label', `name=${id}`] });
  const nodes = await Promise.all(['e', 'f'].map(start));
  const both = await lab.cluster(nodes.map(({ address }) => address));
  // So short a drain would leave the log of the run on its node, and the run would wait for that.
  const owner = await both.actor('runs', 'drained').call('where');
  const [call, prefer] = [both.call.bind(both), [{ name: owner === 'e' ? 'f' : 'e' }]];
  vi.spyOn(both, 'call').mockImplementation((job, args, options) => call(job, args, { ...options, prefer }));
  const [file, go] = [join(lab.dir, 'drained'), join(lab.dir, 'drained-go')];
  const engine = new Engine(both, { run: 'drained' });
  engine.register('lingers', { args: { file, text: 'sent', until: go }, compensate: 'takeBack' });
  const handle = engine.execute();
  const where = (): string | undefined => handle.view.steps[0]?.node;
  await until('it runs', () => existsSync(file) && Boolean(where()), 30_000);
  const first = nodes.find(({ id }) => id === where());
  expect(first?.id).not.toBe(owner);
  first?.signal('SIGTERM');
  await first?.ended;
  writeFileSync(go, '');
  expect(await handle.done).toEqual({ status: 'completed', failed: [] });
  expect(readFileSync(file, 'utf8')).toBe('sent\nnot sent\nsent\n');
  expect(await engine.errors()).toMatchObject([{ node: first?.id, fields: { code: 'maintenance' } }]);
});
