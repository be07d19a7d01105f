import { rounds, virtualClock } from '@muster/rexi/testing';
import type { Clock } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import fc from 'fast-check';
import { suiteFolder } from '@muster/rigs/cleanup';
import { once } from 'node:events';
import { describe, expect, it, vi } from 'vitest';
import { clusterHere } from '../../test/cluster-here.ts';
import { checkpoint } from './checkpoint.ts';
import { Engine } from './engine.ts';
import { resultOf } from './run-handle.ts';
import type { EngineCluster } from './job-calls.ts';
import { listRuns, removeRuns, Run } from './run.ts';

const dir = suiteFolder('muster-engine-');

/** A world outside of the document, which jobs of these tests change. */
function world() {
  const disk: Record<string, string> = { a: '', b: '' };
  const said: string[] = [];
  const failing = new Set<string>();
  const jobs = {
    write: checkpoint(({ file, text }: { file: string; text: string }, ctx) => {
      disk[file] += text;
      if (failing.has(text)) throw new Error(`no room for ${text}`);
      ctx.log(`wrote ${text}`);
      ctx.document.insert(ctx.document.root, { name: text });
    }),
    keep: checkpoint(({ file }: { file: string }) => disk[file]),
    restore: checkpoint(({ file, token }: { file: string; token: string }) => void (disk[file] = token)),
    say: checkpoint(({ text }: { text: string }) => void said.push(text)),
    unsay: checkpoint(({ text }: { text: string }) => void said.push(`not ${text}`)),
    put: checkpoint(({ text }: { text: string }, ctx) => {
      for (const part of ['a', 'b', 'c']) ctx.document.insert(ctx.document.root, { type: 'put', name: text + part });
    }),
    need: checkpoint(async ({ text }: { text: string }, ctx) => {
      const found = (await ctx.document.find('/[@put]')).map(({ name }) => name).toSorted();
      const all = text.split('').flatMap((each) => ['a', 'b', 'c'].map((part) => each + part));
      if (found.join() !== all.join()) throw new Error(`there is ${found.join()}`);
    }),
    discard: checkpoint(({ token }: { token: string }) => {
      if (failing.has('discard')) throw new Error('it is in use');
      said.push(`discard "${token}"`);
    }),
    hang: checkpoint(async (_: unknown, ctx) => {
      said.push('hang');
      await once(ctx.signal, 'abort');
    }),
    refuse: checkpoint(({ final }: { final: boolean }) => {
      said.push('refuse');
      throw Object.assign(new Error('no'), { final });
    }),
    chat: checkpoint((_: unknown, ctx) => {
      ctx.progress(1);
      for (let line = 0; line < 1_200; line += 1) ctx.log('bad', {}, 'error');
    }),
    plain: { run: () => said.push('plain') },
    count: checkpoint(async (_: unknown, ctx) => {
      const counter = await ctx.document.one('/counter');
      ctx.document.set(counter, { value: Number(counter.fields['value']) + 1 });
    }),
  };
  const cluster = clusterHere(jobs, dir);
  const open = (clock?: Clock) => {
    const engine = new Engine(cluster, { run: 'test', clock });
    for (const file of ['a', 'b'])
      engine.resource(file, { snapshot: 'keep', restore: 'restore', discard: 'discard', args: { file } });
    return engine;
  };
  const names = async (engine: Engine) => (await engine.document.children()).slice(1).map(({ name }) => name);
  return { disk, said, failing, cluster, open, names };
}

/** A checkpoint that writes its name to a file. */
const writes = (text: string, file: string) => ({ job: 'write', args: { file, text }, resources: [file] });

/** Loses messages to owners of runs, or their answers: a number says of how many the next is lost, and its sign which. */
function lossy(cluster: EngineCluster, losses: readonly number[]): EngineCluster {
  const left = [...losses];
  let until = left.shift() ?? Infinity;
  const lost = () => new ClusterError('executor_lost', 'the owner has died');
  return {
    ...cluster,
    actor(kind, key) {
      const actor = cluster.actor(kind, key);
      return {
        stream: actor.stream,
        async call(handler, args, options) {
          until -= Math.sign(until);
          if (until !== 0) return actor.call(handler, args, options);
          const isAnswered = (left[0] ?? 0) < 0;
          until = left.shift() ?? Infinity;
          if (isAnswered) await actor.call(handler, args, options);
          throw lost();
        },
      };
    },
  };
}

const atOnce: Clock = {
  now: () => 0,
  after(_ms, fire) {
    const timer = setImmediate(fire);
    return { cancel: () => clearImmediate(timer) };
  },
  soon: (run) => void setImmediate(run),
};

describe('An engine', () => {
  it('has each change and each line once, whichever messages and answers are lost', async () => {
    const losses = fc.array(
      fc.integer({ min: -9, max: 9 }).filter((n) => n !== 0),
      { maxLength: 20 },
    );
    await fc.assert(
      fc.asyncProperty(losses, async (some) => {
        const { cluster, disk, names } = world();
        const engine = new Engine(lossy(cluster, some), { run: 'test', clock: atOnce });
        engine.resource('a', { snapshot: 'keep', restore: 'restore', args: { file: 'a' } });
        await engine.document.update((change) => void change.insert(change.volatile, { name: 'scratch' }));
        for (const text of ['1', '2', '3']) engine.register(text, writes(text, 'a'));
        expect(await engine.execute().done).toEqual({ status: 'completed', failed: [] });
        await engine.execute({ backTo: '3' }).done;
        expect([disk['a'], await names(engine)]).toEqual(['12', ['1', '2']]);
        expect(await engine.document.find('/volatile/scratch')).toHaveLength(1);
        expect((await engine.log()).map(({ message }) => message)).toEqual(['wrote 1', 'wrote 2', 'wrote 3']);
      }),
      { numRuns: rounds(10) },
    );
  });

  it('brings each resource back to where it was at the checkpoint from which it starts', async () => {
    const { disk, open, names } = world();
    const engine = open();
    for (const [text, file] of ['1a', '2b', '3a', '4b'].map((name) => [name, name[1] ?? '']) as [string, string][])
      engine.register(text, writes(text, file));
    expect(await engine.execute().done).toEqual({ status: 'completed', failed: [] });
    expect([disk, await names(engine)]).toEqual([{ a: '1a3a', b: '2b4b' }, ['1a', '2b', '3a', '4b']]);
    await engine.execute({ backTo: '4b' }).done;
    expect(disk).toEqual({ a: '1a3a', b: '2b' });
    await engine.execute({ backTo: '2b' }).done;
    expect([disk, await names(engine)]).toEqual([{ a: '1a', b: '' }, ['1a']]);
    await engine.execute({ backTo: '1a' }).done;
    expect([disk, await names(engine)]).toEqual([{ a: '', b: '' }, []]);
  });

  it('restores at once what a failed checkpoint has half done', async () => {
    const { disk, failing, open, names } = world();
    failing.add('2');
    for (const retry of [1, 0]) {
      const engine = open()
        .register('1', writes('1', 'a'))
        .register('2', { ...writes('2', 'a'), retry });
      expect(await engine.execute().done.catch(resultOf)).toEqual({ status: 'failed', failed: ['2'] });
      expect(disk['a']).toBe('1');
    }
    failing.clear();
    const engine = open().register('1', writes('1', 'a')).register('2', writes('2', 'a'));
    expect(await engine.execute().done).toEqual({ status: 'completed', failed: [] });
    expect([disk['a'], await names(engine)]).toEqual(['12', ['1', '2']]);
  });

  it('makes up for checkpoints in reverse order, and repeats nothing of that', async () => {
    const { said, open } = world();
    const engine = open();
    for (const text of ['one', 'two', 'three'])
      engine.register(text, { job: 'say', args: { text }, compensate: 'unsay' });
    await engine.execute().done;
    await engine.execute({ backTo: 'two' }).done;
    await engine.execute({ backTo: 'two' }).done;
    expect(said).toEqual(['one', 'two', 'three', 'not three', 'not two']);
  });

  it('repeats a checkpoint whose changes conflict, until each has counted', async () => {
    const { open } = world();
    const engine = open();
    await engine.document.update(
      (change) => void change.insert(change.root, { name: 'counter', fields: { value: 0 } }),
    );
    for (const name of '12345678') engine.register(name, { job: 'count', parallel: true });
    expect(await engine.execute().done).toEqual({ status: 'completed', failed: [] });
    expect(await engine.document.values('/counter.value')).toEqual([8]);
    expect(await engine.errors()).toEqual([]);
    expect((await engine.log()).map(({ message }) => message)).toContainEqual(
      expect.stringMatching(/^Somebody else has changed .*\/counter value is 1, and this transaction has written 1$/),
    );
  });

  it('shows checkpoints of a dry run what those before them have done, and keeps nothing of it', async () => {
    const { open, names } = world();
    const engine = open();
    await engine.document.update(
      (change) => void change.insert(change.root, { name: 'counter', fields: { value: 0 } }),
    );
    for (const name of ['1', '2']) engine.register(name, { job: 'put', args: { text: name }, parallel: true });
    engine.register('all', { job: 'need', args: { text: '12' } });
    expect(await engine.execute({ dryRun: true }).done).toEqual({ status: 'completed', failed: [] });
    expect(await names(engine)).toEqual(['counter']);
  });

  it('is listed with the status of its last execution', async () => {
    const { cluster, failing, open } = world();
    failing.add('1');
    await open().register('1', writes('1', 'a')).execute().done.catch(resultOf);
    expect(await listRuns(cluster)).toMatchObject([{ name: 'test', status: 'failed' }]);
  });

  it('executes a run once at a time', async () => {
    const { open } = world();
    const engine = open().register('1', writes('1', 'a'));
    const { done } = engine.execute();
    expect(() => engine.execute()).toThrow('executes the run now');
    await done;
    expect(await engine.execute().done).toEqual({ status: 'completed', failed: [] });
  });
});

it('Every request of a run has a timeout of its own, so that the default of the cluster handle ends none', async () => {
  const { cluster } = world();
  const timeouts = new Set<number | undefined>();
  const noted = <Options extends { readonly timeout?: number | undefined }>(options?: Options) => {
    timeouts.add(options?.timeout);
    return options;
  };
  const watched: EngineCluster = {
    call: (job, args, options) => cluster.call(job, args, noted(options)),
    actor: (kind, key) => ({
      call: (handler, args, options) => cluster.actor(kind, key).call(handler, args, noted(options)),
      stream: (handler, args, options) => cluster.actor(kind, key).stream(handler, args, noted(options)),
    }),
  };
  const engine = new Engine(watched, { run: 'timeouts' });
  engine.register('hello', { job: 'say', args: { text: 'hello' } });
  await engine.execute().done;
  expect([timeouts.has(Infinity), timeouts.has(undefined)]).toEqual([true, false]);
});

describe('An attempt', () => {
  it('waits for its delay after a failure, which a pause ends', async () => {
    const { said, open } = world();
    const clock = virtualClock();
    const engine = open(clock).register('refuse', { args: { final: false }, retry: 5, retryDelay: 60_000 });
    const handle = engine.execute();
    const waits = (attempt: number) => vi.waitFor(() => expect(handle.view.steps[0]?.attempt).toBe(attempt));
    await waits(2);
    clock.advance(59_999);
    expect(said).toHaveLength(1);
    clock.advance(1);
    await waits(3);
    expect([(await handle.pause()).status, said.length]).toEqual(['paused', 2]);
  });

  it('is not repeated after an error that is final', async () => {
    const { said, open } = world();
    const engine = open().register('refuse', { args: { final: true }, retry: 5 });
    expect([(await engine.execute().done.catch(resultOf)).status, said]).toEqual(['failed', ['refuse']]);
  });

  it('is killed at its time limit, and has failed', async () => {
    const { said, open } = world();
    const clock = virtualClock();
    const engine = open(clock).register('hang', { timeout: 5_000 });
    const { done } = engine.execute();
    await vi.waitFor(() => expect(said).toEqual(['hang']), 10_000);
    clock.advance(5_000);
    expect(await done.catch(resultOf)).toEqual({ status: 'failed', failed: ['hang'] });
    expect(await engine.errors()).toMatchObject([{ message: 'The attempt was killed at its time limit of 5000 ms' }]);
  });
});

describe('Nothing runs', () => {
  it.each([
    [{ job: 'plain' }, '"plain", the job of "x", is no checkpoint'],
    [{ job: 'say', compensate: 'unsey' }, '"unsey", the compensation of "x", is no checkpoint'],
  ])('with %j', async (options, message) => {
    const { said, open } = world();
    const engine = open().register('x', options);
    await expect(engine.plan()).rejects.toThrow(message);
    await expect(engine.execute().accepted).rejects.toThrow(message);
    expect(said).toEqual([]);
  });

  it('and nothing is undone unless the plan is confirmed', async () => {
    const { disk, open } = world();
    const plans: string[] = [];
    const confirm = (plan: object) => plans.push(String(plan)) > 1;
    await open().register('1', writes('1', 'a')).execute({ confirm }).done;
    const engine = open().register('1', writes('2', 'a'));
    expect((await engine.execute({ confirm, changed: 'again' }).done.catch(resultOf)).status).toBe('cancelled');
    expect([disk['a'], (await engine.overview()).status]).toEqual(['1', 'completed']);
    await engine.execute({ confirm, changed: 'again' }).done;
    expect([disk['a'], plans[1]]).toEqual([
      '2',
      expect.stringContaining('all changes of the resource a since 1 began'),
    ]);
  });
});

describe('A run', () => {
  it('can be found when it is accepted, and is unknown before', async () => {
    const { cluster, open } = world();
    const run = new Run(cluster, { run: 'test' });
    expect((await run.overview()).status).toBe('unknown');
    await expect(run.errors()).rejects.toMatchObject({ code: 'unknown_run' });
    await expect(run.cancel()).rejects.toThrow('no run of this name is known');
    const handle = open().register('hang').execute();
    await handle.accepted;
    expect([(await run.overview()).status, await run.log()]).toEqual(['running', []]);
    expect(await listRuns(cluster)).toMatchObject([{ name: 'test', status: 'running' }]);
    await handle.cancel();
  });

  it('is still unknown after a dry run', async () => {
    const { cluster, open } = world();
    const engine = open().register('1', { job: 'put', args: { text: '1' } });
    await engine.execute({ dryRun: true }).done;
    expect([await engine.overview(), await listRuns(cluster)]).toMatchObject([{ status: 'unknown', by: '' }, []]);
  });

  it('gives all of its lines and errors, also to a reader that follows it', async () => {
    const { open } = world();
    const engine = open().register('chat');
    await engine.execute().accepted;
    const positions: number[] = [];
    for await (const { position } of engine.tail()) positions.push(position);
    expect([positions.length, positions.at(-1), (await engine.errors()).length]).toEqual([1_200, 1_200, 1_200]);
  });

  it('keeps a checkpoint that is not registered any more once that is accepted', async () => {
    const { disk, open } = world();
    await open().register('1', writes('1', 'a')).execute().done;
    const engine = open().register('2', writes('2', 'a'));
    await engine.accept('1');
    await engine.execute().done;
    expect(disk['a']).toBe('12');
  });

  it('is undone by an engine without checkpoints only if that is asked for', async () => {
    const { disk, open } = world();
    await open().register('1', writes('1', 'a')).execute().done;
    await expect(open().execute().done).rejects.toThrow('1 is not registered any more');
    expect(disk['a']).toBe('1');
    await open().execute({ changed: 'again' }).done;
    expect(disk['a']).toBe('');
  });

  it('is removed with all of its snapshots, and cannot go back once they begin to go', async () => {
    const { cluster, said, failing, open } = world();
    const engine = open().register('1', writes('1', 'a')).register('2', writes('2', 'a'));
    await engine.execute().done;
    expect(await removeRuns(cluster, { olderThan: 3_600_000 })).toEqual([]);
    failing.add('discard');
    await expect(engine.remove()).rejects.toThrow('a:discard: it is in use');
    await expect(engine.execute({ backTo: '1' }).done).rejects.toThrow('is partly removed');
    failing.clear();
    expect(await removeRuns(cluster, { olderThan: 0 })).toEqual(['test']);
    expect([said, await listRuns(cluster)]).toEqual([['discard ""', 'discard "1"'], []]);
    await expect(engine.remove()).rejects.toMatchObject({ code: 'unknown_run' });
  });
});

describe('A resource', () => {
  const at = (cluster: EngineCluster, file: string, moved: boolean = false) =>
    new Engine(cluster, { run: 'test' })
      .resource('disk', { snapshot: 'keep', restore: 'restore', args: { file }, moved })
      .register('1', { job: 'write', args: { file, text: '1' }, resources: ['disk'] });

  it.each([
    ['is restored where its snapshot was taken, whatever its arguments are now', false, { a: 'A', b: 'B1' }],
    ['that has moved is restored at its new place', true, { a: 'A1', b: 'A1' }],
  ])('%s', async (_, moved, expected) => {
    const { disk, cluster } = world();
    Object.assign(disk, { a: 'A', b: 'B' });
    await at(cluster, 'a').execute().done;
    cluster.restart(true);
    await at(cluster, 'b', moved).execute({ changed: 'again' }).done;
    expect(disk).toEqual(expected);
  });

  it('has its snapshots discarded by an engine that names `discard` only later', async () => {
    const { said, cluster } = world();
    await at(cluster, 'a').execute().done;
    const engine = new Engine(cluster, { run: 'test' });
    await engine.resource('disk', { snapshot: 'keep', restore: 'restore', discard: 'discard' }).remove();
    expect(said).toEqual(['discard ""']);
  });

  it('has its snapshot discarded although that of the next one has failed', async () => {
    const { said, open } = world();
    const engine = open().resource('bad', { snapshot: 'refuse', restore: 'restore', args: {} });
    await engine
      .register('say', { resources: ['a', 'bad'] })
      .execute()
      .done.catch(resultOf);
    await engine.remove();
    expect(said).toEqual(['refuse', 'discard ""']);
  });
});

describe('A registration', () => {
  it('keeps its options as they were', async () => {
    const { said, open } = world();
    const [engine, options] = [open(), { job: 'say', args: {} }];
    for (const text of ['1', '2']) engine.register(text, Object.assign(options, { args: { text } }));
    await engine.execute().done;
    expect(said).toEqual(['1', '2']);
  });

  it('has not changed with the order of its paths', async () => {
    const { open } = world();
    const writing = (...paths: string[]) => open().register('say', { args: {}, writes: paths });
    await writing('/a', '/b').execute().done;
    expect((await writing('/b', '/a').plan({ changed: 'again' })).undo).toEqual([]);
  });
});

describe('A process that has asked for a run', () => {
  const hold = (cluster: EngineCluster, signal: AbortSignal) =>
    cluster.actor('runs', 'test').stream('hold', { by: 'other', isDryRun: false }, { signal })[Symbol.asyncIterator]();

  it('does not keep it if it gives up before the answer has left', async () => {
    const { cluster, open } = world();
    const end = new AbortController();
    const rows = hold(cluster, end.signal);
    await rows.next();
    end.abort();
    await rows.return?.();
    expect((await open().overview()).isHeld).toBe(false);
  });

  it('is waited for if it hangs while the run is taken from it, since its jobs still run', async () => {
    const { cluster, said, open } = world();
    const end = new AbortController();
    await hold(cluster, end.signal).next();
    const engine = open().register('say', { args: { text: '1' } });
    const handle = engine.execute({ takeOver: true });
    await vi.waitFor(async () => expect((await engine.overview()).by).not.toBe('other'));
    await new Engine(cluster, { run: 'other' }).register('say', { args: { text: 'other' } }).execute().done;
    expect(said).toEqual(['other']);
    end.abort();
    expect((await handle.done).status).toBe('completed');
  });
});

it.each(['step', 'progress', 'line'] as const)(
  'A listener of %s that throws undoes and stops nothing',
  async (event) => {
    const { disk, open } = world();
    const engine = open().register('1', writes('1', 'a')).register('2', writes('2', 'a'));
    const handle = engine.execute();
    handle.on(event, () => {
      throw new Error('no bar');
    });
    expect([(await handle.done).status, disk['a'], handle.percent]).toEqual(['completed', '12', 100]);
    const warnings = await engine.log({ level: 'warn' });
    expect(warnings.map(({ message }) => message)).toEqual(['A listener of the execution has thrown: no bar']);
  },
);

it('A checkpoint gets its arguments as they were when it was registered', async () => {
  const { said, open } = world();
  const engine = open();
  const args = { text: '' };
  for (args.text of ['1', '2']) engine.register(args.text, { job: 'say', args });
  await engine.execute().done;
  expect(said).toEqual(['1', '2']);
});

it.each(['keep', 'unsay', 'restore'])('The job %s of a rollback runs again if its executor is lost', async (job) => {
  const { cluster, disk } = world();
  const losses = new Set([job]);
  const call: EngineCluster['call'] = async (name, args, options) => {
    if (losses.delete(name)) throw new ClusterError('executor_lost', 'it has died');
    return cluster.call(name, args, options);
  };
  const engine = new Engine({ ...cluster, call }, { run: 'test' })
    .resource('a', { snapshot: 'keep', restore: 'restore', args: { file: 'a' } })
    .register('1', { ...writes('1', 'a'), compensate: 'unsay' });
  expect((await engine.execute().done).status).toBe('completed');
  await engine.execute({ backTo: '1' }).done;
  expect([disk['a'], losses.size]).toEqual(['', 0]);
});

it('A checkpoint that is marked as done is no longer shown as failed', async () => {
  const engine = world().open().register('refuse', { args: {} });
  await engine.execute().done.catch(resultOf);
  await engine.markDone('refuse');
  expect(await engine.overview()).toMatchObject({ status: 'completed', view: undefined });
});

it('A run goes on although no message can carry all of its arguments and tokens', async () => {
  const { cluster, disk, said } = world();
  const small = (answer: unknown): unknown => {
    if (JSON.stringify(answer).length > 12_000) throw new ClusterError('not_serializable', 'it is too large');
    return answer;
  };
  const actor: EngineCluster['actor'] = (kind, key) => ({
    call: async (...call) => small(await cluster.actor(kind, key).call(...call)),
    async *stream(...call) {
      for await (const row of cluster.actor(kind, key).stream(...call)) yield small(row);
    },
  });
  disk['a'] = 'x'.repeat(5_000);
  const engine = new Engine({ ...cluster, actor }, { run: 'test' });
  engine.resource('a', { snapshot: 'keep', restore: 'restore', discard: 'discard', args: { file: 'a' } });
  for (const text of ['1', '2', '3', '4']) engine.register(text, writes(text, 'a'));
  await engine.execute().done;
  expect((await engine.plan({ from: '3' })).undo).toEqual(['4', '3']);
  for await (const { completed } of engine.follow()) {
    expect([completed.length, completed]).toEqual([4, (await engine.overview()).completed]);
    break;
  }
  await engine.execute({ backTo: '2' }).done;
  await engine.remove();
  expect([disk['a'].slice(5_000), said.length]).toEqual(['1', 4]);
});

it('A run is resumed with the command that has accepted a change', async () => {
  const { cluster } = world();
  const open = (text: string) =>
    new Engine(cluster, { run: 'test', command: [text] }).register('say', { args: { text } });
  await open('old').execute().done;
  await open('new').accept('say');
  expect(await listRuns(cluster)).toMatchObject([{ status: 'completed', command: ['new'] }]);
});
