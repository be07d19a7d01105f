import { ClusterError, systemClock } from '@muster/base';
import { defaults, surelyDeadAfter } from '@muster/rexi';
import { virtualClock } from '@muster/rexi/testing';
import { testFolder } from '@muster/rigs/cleanup';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { hostname } from 'node:os';
import { setImmediate } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { clusterHere } from '../../test/cluster-here.ts';
import { checkpoint } from './checkpoint.ts';
import { Engine } from './engine.ts';
import { resultOf } from './run-handle.ts';
import { Ownership } from './ownership.ts';
import { cutOffMs, doubt, returnMs, searchMs } from './presence.ts';
import type { RunEvent } from './records.ts';
import { removeRuns } from './run.ts';
import type { Holding } from './runs.ts';

it('A run is busy if each owner that this process starts loses its log while it waits', async () => {
  async function* stream(): AsyncGenerator {
    yield doubt;
    throw new ClusterError('unavailable', 'The actor has lost its log.');
  }
  const cluster = { actor: () => ({ call: async () => undefined, stream }) };
  await expect(Ownership.take({ cluster, run: 'r', clock: systemClock })).rejects.toMatchObject({ code: 'busy' });
});

it('A takeover stops waiting if each owner that this process starts loses its log', async () => {
  const asked: unknown[] = [];
  async function* stream(_: string, { waits }: Holding): AsyncGenerator {
    asked.push(waits);
    if (waits !== true) throw new Error('taken');
    yield doubt;
    throw new ClusterError('unavailable', 'The actor has lost its log.');
  }
  const cluster = { actor: () => ({ call: async () => undefined, stream }) };
  await expect(Ownership.take({ cluster, run: 'r', clock: systemClock, isForced: true })).rejects.toThrow('taken');
  expect(asked).toEqual([true, true, false]);
});

it.each(['accept', 'markDone', 'remove'] as const)('%s says that it waits, and ends with its signal', async (does) => {
  const cluster = clusterHere({ say: checkpoint(() => undefined) }, 'unused');
  const engine = new Engine(cluster, { run: 'r' }).register('say');
  await engine.markDone('say');
  const events = [
    { is: 'owned', by: '1@far' },
    { is: 'status', status: 'running' },
  ];
  await cluster.actor('runs', 'r').call('note', { fence: 1, events });
  cluster.restart(false);
  const end = new AbortController();
  const onWait = vi.fn(() => end.abort());
  const options = { signal: end.signal, onWait };
  const call = () => (does === 'remove' ? engine.remove(options) : engine[does]('say', options));
  await expect(call()).rejects.toMatchObject({ code: 'cancelled' });
  // By now the signal is aborted from the start.
  await expect(call()).rejects.toMatchObject({ code: 'cancelled' });
  expect(onWait).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('Waiting up to 36 s'));
  expect(await engine.overview()).toMatchObject({ by: '1@far', completed: [{ name: 'say' }] });
});

it('An execution says once that it waits, and where a run on an unreachable node can be cancelled', async () => {
  async function* stream(): AsyncGenerator {
    yield* [doubt, doubt, doubt];
  }
  const cluster = { ...clusterHere({}, 'unused'), actor: () => ({ call: async () => undefined, stream }) };
  const said: string[] = [];
  const handle = new Engine(cluster, { run: 'r' }).execute().on('line', ({ message }) => said.push(message));
  await expect(handle.done).rejects.toThrow('from a machine that reaches all nodes');
  expect(said).toEqual([expect.stringContaining('Waiting up to 36 s')]);
});

it.each([false, true])(
  'A process of a removed run gets no new one of its name; snapshot: %s',
  async (takesSnapshot) => {
    const cluster = clusterHere({ say: checkpoint(() => undefined) }, 'unused');
    const { owner, taken } = await Ownership.take({ cluster, run: 'r', clock: systemClock });
    await owner.close();
    const engine = new Engine(cluster, { run: 'r' }).register('say');
    await engine.remove();
    await engine.execute({ pauseBefore: 'say' }).done;
    cluster.restart(takesSnapshot);
    const step = {
      name: 'old',
      fingerprint: { job: 'old', code: '', args: '', after: [], uses: '' },
      tokens: {},
      undo: undefined,
    };
    const draft = { id: 'old', from: 0, operations: [] };
    const messages = [owner.complete({ draft, step, lines: [] }), owner.note([]), owner.report(undefined)];
    for (const { status } of await Promise.allSettled([...messages, owner.rehearse(0), owner.remove()]))
      expect(status).toBe('rejected');
    const back = cluster.actor('runs', 'r').stream('hold', { by: '1@far', fence: taken.fence, id: taken.id });
    expect((await back[Symbol.asyncIterator]().next()).value).toMatchObject({ code: 'taken_over' });
    expect(await engine.overview()).toMatchObject({ status: 'paused', completed: [] });
  },
);

it('A process stops its jobs while its owner waits for the log, however long the timeout of that is', async () => {
  const here = clusterHere({}, 'unused');
  const clock = virtualClock();
  const log = { saved: Promise.resolve(), isBack: (): void => undefined };
  const actor = (kind: string, key: string) => ({
    ...here.actor(kind, key),
    call: (handler: string, args: unknown) => log.saved.then(() => here.actor(kind, key).call(handler, args)),
  });
  const { owner } = await Ownership.take({ cluster: { actor }, run: 'r', clock });
  onTestFinished(() => owner.close());
  const { signal } = new AbortController();
  const contact = await owner.contact(signal);
  const pass = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second += 1) await clock.pass(1_000);
  };
  await pass(40);
  log.saved = new Promise((resolve) => (log.isBack = resolve));
  await pass(27);
  expect(contact.aborted).toBe(false);
  await pass(3);
  expect(contact.aborted).toBe(true);
  log.isBack();
  expect((await owner.contact(signal)).aborted).toBe(false);
});

it('A process that stood still for long trusts no answer from before', async () => {
  const here = clusterHere({}, 'unused');
  const clock = virtualClock();
  const answers: (() => void)[] = [];
  const actor = (kind: string, key: string) => ({
    ...here.actor(kind, key),
    call: () => new Promise((resolve) => answers.push(() => resolve({ is: 'value', value: 0 }))),
  });
  const { owner } = await Ownership.take({ cluster: { actor }, run: 'r', clock });
  const soon = new AbortController();
  onTestFinished(() => (soon.abort(), owner.close()));
  const contact = await owner.contact(soon.signal);
  // Only timers fire, as when a process goes on: it has not asked in that time.
  clock.advance(searchMs);
  expect(contact.aborted).toBe(true);
  const back = vi.fn();
  void owner.contact(soon.signal).then(back);
  await clock.pass(searchMs);
  answers.shift()?.();
  await clock.pass(2_000);
  expect(back).not.toHaveBeenCalled();
  answers.shift()?.();
  await clock.settle();
  expect(back).toHaveBeenCalledOnce();
});

it('A process stops its jobs when the owner answers that the run is taken, although its stream says nothing', async () => {
  const cluster = clusterHere({}, 'unused');
  const clock = virtualClock();
  const { owner } = await Ownership.take({ cluster, run: 'r', clock });
  onTestFinished(() => owner.close());
  const contact = await owner.contact(new AbortController().signal);
  await owner.note([{ is: 'owned', by: '1@far' }]);
  await clock.pass(3_000);
  expect(contact.aborted).toBe(true);
});

describe('A process starts no job', () => {
  function scene() {
    const dir = testFolder('muster-presence-');
    const ran: string[] = [];
    const noted = (name: string) => checkpoint(() => void ran.push(name));
    const here = clusterHere({ work: noted('work'), undo: noted('undo') }, dir);
    const open = (cluster = here) => new Engine(cluster, { run: 'r' }).register('work', { compensate: 'undo' });
    return { ran, here, open };
  }

  it('if it was declared dead while it asked for a confirmation', async () => {
    const { ran, here, open } = scene();
    await open().execute().done;
    const [link, ended] = [new AbortController(), new AbortController()];
    const actor = (kind: string, key: string) => ({
      ...here.actor(kind, key),
      async *stream(handler: string, args: unknown) {
        yield* here.actor(kind, key).stream(handler, args, { signal: link.signal });
        ended.abort();
        throw new ClusterError('fenced', 'This process gave no sign of life.');
      },
    });
    const confirm = async (): Promise<boolean> => {
      link.abort();
      await vi.waitFor(() => expect(ended.signal.aborted).toBe(true), 10_000);
      await setImmediate();
      return true;
    };
    const { done } = open({ ...here, actor }).execute({ from: 'work', confirm });
    await expect(done).rejects.toMatchObject({ code: 'fenced' });
    expect(ran).toEqual(['work']);
  });

  it('that was cancelled while it waited for the owner', async () => {
    const { ran, open } = scene();
    const handle = open().execute();
    const contact = vi.spyOn(Ownership.prototype, 'contact').mockImplementationOnce(async (signal) => {
      const aborted = once(signal, 'abort');
      void handle.cancel();
      await aborted;
      return AbortSignal.abort();
    });
    onTestFinished(() => contact.mockRestore());
    expect((await handle.done.catch(resultOf)).status).toBe('cancelled');
    expect(ran).not.toContain('work');
  });
});

describe('The jobs of a lost process', () => {
  /** A run whose checkpoint `work` has begun in a lost process. Each status that is recorded later names a process that has ended here. */
  async function lost(isHere: boolean = false) {
    const dir = testFolder('muster-presence-');
    const undo = vi.fn();
    const here = clusterHere({ nop: checkpoint(() => undefined), undo: checkpoint(() => void undo()) }, dir);
    const clock = virtualClock();
    const by = `${spawnSync(process.execPath, ['--version']).pid}@${hostname()}`;
    const state = { isKilled: false };
    const ended = (event: RunEvent) => (event.is === 'status' ? { ...event, listed: { ...event.listed, by } } : event);
    const actor = (kind: string, key: string) => ({
      ...here.actor(kind, key),
      async call(handler: string, args: unknown) {
        if (handler !== 'note') return here.actor(kind, key).call(handler, args);
        const { fence, events } = args as { fence: number; events: RunEvent[] };
        return here.actor(kind, key).call(handler, { fence, events: state.isKilled ? [] : events.map(ended) });
      },
    });
    const engine = new Engine({ ...here, actor }, { run: 'r', clock, command: ['run'] });
    engine.register('first', { job: 'nop' }).register('work', { job: 'nop', compensate: 'undo' });
    await engine.markDone('first');
    const step = { name: 'work', job: 'nop', args: undefined, compensate: 'undo', resources: [], before: {} };
    const listed = { name: 'r', status: 'running', by: isHere ? by : '1@far', time: 0 };
    const events = [
      { is: 'begun', step },
      { is: 'status', status: 'running', listed },
    ];
    await here.actor('runs', 'r').call('note', { fence: 1, events });
    /** The whole seconds that the next execution waits before it undoes `work`. */
    const wait = async (): Promise<number> => {
      const timers = vi.spyOn(clock, 'after');
      const { accepted, done } = engine.execute();
      await accepted;
      const ms = Math.max(...timers.mock.calls.map(([each]) => each).filter((each) => each !== searchMs));
      await clock.pass(ms - 1);
      expect(undo).not.toHaveBeenCalled();
      await clock.pass(1);
      await done;
      expect(undo).toHaveBeenCalledOnce();
      return Math.ceil(ms / 1_000);
    };
    return { engine, cluster: here, state, clock, wait };
  }

  it('get 6 s if it has ended on this machine', async () => {
    expect(await (await lost(true)).wait()).toBe(6);
  });

  it('get 12 s also after a process on this machine has accepted a change', async () => {
    const { engine, wait } = await lost();
    await engine.accept('first');
    expect(await wait()).toBe(12);
  });

  it('get 12 s before their run is removed, and a signal ends that wait', async () => {
    const { engine, clock } = await lost();
    const end = new AbortController();
    await expect(engine.remove({ signal: end.signal, onWait: () => end.abort() })).rejects.toThrow('cancelled');
    const onWait = vi.fn();
    const removed = engine.remove({ onWait });
    await vi.waitFor(() => expect(onWait).toHaveBeenCalledWith(expect.stringContaining('12 s')), { interval: 5 });
    await clock.pass(11_000);
    expect((await engine.overview()).status).toBe('running');
    await clock.pass(1_000);
    await removed;
    expect((await engine.overview()).status).toBe('unknown');
  });

  it('get 12 s before their checkpoint is marked as done', async () => {
    const { engine, clock } = await lost();
    const onWait = vi.fn();
    const marked = engine.markDone('work', { onWait });
    await vi.waitFor(() => expect(onWait).toHaveBeenCalledWith(expect.stringContaining('12 s')), { interval: 5 });
    await clock.pass(11_000);
    expect((await engine.overview()).status).toBe('running');
    await clock.pass(1_000);
    await marked;
    expect((await engine.overview()).status).toBe('completed');
  });

  it('keep removal by age waiting until its signal ends that', async () => {
    const { engine, cluster } = await lost();
    const end = new AbortController();
    const removed = removeRuns(cluster, { olderThan: 0, signal: end.signal, onWait: () => end.abort() });
    await expect(removed).rejects.toMatchObject({ code: 'cancelled' });
    expect((await engine.overview()).status).toBe('running');
  });

  it('get 12 s also after a process on this machine was killed while it waited for them', async () => {
    const { engine, state, wait } = await lost();
    const handle = engine.execute();
    await handle.accepted;
    state.isKilled = true;
    await handle.cancel();
    state.isKilled = false;
    expect(await wait()).toBe(12);
  });
});

/** A run whose checkpoint has begun, and whose link to its owner ends with this code. */
async function cutOff(code: ClusterError['code']) {
  const dir = testFolder('muster-presence-');
  const said: string[] = [];
  const here = clusterHere(
    {
      undo: checkpoint(() => void said.push('undone')),
      work: checkpoint(async (_, { signal }) => {
        if (said.push('begun') === 1) await once(signal, 'abort').then(() => said.push('killed'));
      }),
    },
    dir,
  );
  let link = new AbortController();
  let failures = 0;
  const actor = (kind: string, key: string) => ({
    ...here.actor(kind, key),
    async *stream(handler: string, args: unknown, { signal = link.signal } = {}) {
      yield* here.actor(kind, key).stream(handler, args, { signal: AbortSignal.any([signal, link.signal]) });
      failures += 1;
      throw new ClusterError(failures === 1 ? code : 'unavailable', 'The owner does not answer.');
    },
  });
  const clock = virtualClock();
  const open = (cluster: typeof here) =>
    new Engine(cluster, { run: 'r', clock }).register('work', { compensate: 'undo' });
  const lines: string[] = [];
  const { done } = open({ ...here, actor })
    .execute()
    .on('line', ({ message }) => lines.push(message));
  done.catch(() => undefined);
  const until = (check: () => void, ms: number = 0) =>
    vi.waitFor(async () => (await clock.pass(ms), check()), { interval: 5, timeout: 10_000 });
  await until(() => expect(said).toContain('begun'), cutOffMs);
  link.abort();
  await until(() => expect(failures).toBe(1));
  return { said, lines, clock, done, until, other: () => open(here), mend: () => (link = new AbortController()) };
}

describe('A process that is cut off from its run', () => {
  it.each([
    ['down', 5_000],
    ['lease_lost', 5_000],
    ['maintenance', 30_000],
    ['executor_lost', 30_000],
    ['unavailable', 30_000],
  ] as const)('with %s kills after %d ms what another one would undo, and repeats it later', async (code, ms) => {
    const { said, clock, done, until, mend } = await cutOff(code);
    // The longer time counts from the last answer.
    const early = ms > cutOffMs ? 2_000 : 0;
    await clock.pass(ms - early - 1);
    expect(said).toEqual(['begun']);
    await clock.pass(early);
    await until(() => expect(said).toContain('killed'), 1);
    await clock.pass(returnMs);
    expect(said).toEqual(['begun', 'killed']);
    mend();
    await until(() => expect(said).toContain('undone'), cutOffMs);
    expect([(await done).status, said]).toEqual(['completed', ['begun', 'killed', 'undone', 'begun']]);
  });

  it('says once that it waits for the owner', async () => {
    const { lines, said, clock, done, until, mend } = await cutOff('executor_lost');
    await clock.pass(4_999);
    expect(lines).toEqual([]);
    await clock.pass(returnMs);
    expect(lines.filter((line) => line.startsWith('Waiting for the owner of the run'))).toHaveLength(1);
    mend();
    await until(() => expect(said).toContain('undone'), cutOffMs);
    await done;
  });

  it('has time to notice that and to kill its jobs, before another one undoes them', async () => {
    const { said, clock, done, until, other, mend } = await cutOff('down');
    const next = other().execute();
    await next.accepted;
    await clock.pass(surelyDeadAfter(defaults) + cutOffMs);
    expect(said).not.toContain('undone');
    mend();
    await until(() => expect(said).toContain('undone'), cutOffMs);
    await Promise.allSettled([done, next.done]);
  });
});

describe('A process that has not heard that its run is taken', () => {
  /** Another process takes the run during the first call of `job`, which then ends with this error. Resolves with the later jobs. */
  async function after(job: string, error: Error | undefined, work: (engine: Engine) => Promise<unknown>) {
    const dir = testFolder('muster-presence-');
    const idle = () => checkpoint((_, { ref }) => ref);
    const bad = checkpoint(() => Promise.reject(new Error('No.')));
    const here = clusterHere({ keep: idle(), restore: idle(), discard: idle(), work: idle(), bad }, dir);
    let later: string[] | undefined;
    const call: typeof here.call = async (name, order, options) => {
      if ((order as { readonly do?: string } | undefined)?.do !== 'run') return here.call(name, order, options);
      later?.push(name);
      if (name !== job || later !== undefined) return here.call(name, order, options);
      later = [];
      // The fence changes, and the stream of the first process says nothing.
      const { fence } = await here
        .actor('runs', 'r')
        .call('facts')
        .then((facts) => (facts as { readonly value: { readonly fence: number } }).value);
      await here.actor('runs', 'r').call('note', { fence, events: [{ is: 'owned', by: '1@far' }] });
      if (error !== undefined) throw error;
      return here.call(name, order, options);
    };
    const engine = new Engine({ ...here, call }, { run: 'r' });
    for (const name of ['site', 'data'])
      engine.resource(name, { snapshot: 'keep', restore: 'restore', discard: 'discard' });
    await expect(work(engine)).rejects.toMatchObject({ code: 'taken_over' });
    return later;
  }
  const lost = new ClusterError('lease_lost', 'The session has ended.');
  const resources = ['site', 'data'];

  it.each([
    ['repeats no restore', lost],
    ['restores no further resource', undefined],
  ])('%s', async (_, error) => {
    expect(await after('restore', error, (engine) => engine.register('bad', { resources }).execute().done)).toEqual([]);
  });

  it('repeats no checkpoint', async () => {
    expect(await after('work', lost, (engine) => engine.register('work').execute().done)).toEqual([]);
  });

  it('starts no other checkpoint after a failure', async () => {
    const work = (engine: Engine) =>
      engine.register('bad').register('work', { parallel: true }).execute({ stopOnError: false, concurrency: 1 }).done;
    expect(await after('bad', undefined, work)).toEqual([]);
  });

  it('discards no further snapshot', async () => {
    const work = (engine: Engine) =>
      engine
        .register('work', { resources })
        .execute()
        .done.then(() => engine.remove());
    expect(await after('discard', undefined, work)).toEqual([]);
  });
});

it('A pause keeps back an attempt that waits for the owner', async () => {
  const dir = testFolder('muster-presence-');
  const work = vi.fn(() => Promise.reject(new Error('No.')));
  const here = clusterHere({ work: checkpoint(() => work()) }, dir);
  const actor = (kind: string, key: string) => ({
    ...here.actor(kind, key),
    call(handler: string, args: unknown) {
      if ((args as { events?: [] } | undefined)?.events?.length === 0) void handle.pause();
      return here.actor(kind, key).call(handler, args);
    },
  });
  const handle = new Engine({ ...here, actor }, { run: 'r' }).register('work', { retry: 1 }).execute();
  expect((await handle.done).status).toBe('paused');
  expect(work).toHaveBeenCalledOnce();
});
