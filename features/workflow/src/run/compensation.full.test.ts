import { ClusterError } from '@muster/base';
import { suiteFolder } from '@muster/rigs/cleanup';
import { once } from 'node:events';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { clusterHere } from '../../test/cluster-here.ts';
import { checkpoint } from './checkpoint.ts';
import { Engine } from './engine.ts';
import { resultOf } from './run-handle.ts';
import { listRuns, removeRuns, Run } from './run.ts';

const dir = suiteFolder('muster-way-back-');

function world() {
  const said: unknown[] = [];
  const jobs = {
    keep: checkpoint(() => 'dev'),
    large: checkpoint(() => 'x'.repeat(9_000_000)),
    say: checkpoint((args) => void said.push(args)),
    write: checkpoint((fields: Record<string, number>, { document }) => document.set(document.root, fields)),
    read: checkpoint(async (_, { document }) => void said.push((await document.one('/')).fields['a'])),
    fail: checkpoint(() => Promise.reject(new Error('no'))),
    hang: checkpoint((_, ctx) => (said.push('hang'), once(ctx.signal, 'abort'))),
  };
  const cluster = clusterHere(jobs, dir);
  return { said, cluster, open: () => new Engine(cluster, { run: 'test' }) };
}

describe('A checkpoint that is added in the middle', () => {
  async function added(args: object) {
    const { said, cluster, open } = world();
    const first = () =>
      open()
        .register('read')
        .register('write', { args: { b: 1 } });
    await first().execute().done;
    cluster.restart(true);
    return { said, engine: first().register('new', { job: 'write', args, insertBefore: 'read' }) };
  }

  it('repeats nothing if later ones have not used what it changes', async () => {
    const { said, engine } = await added({ c: 2 });
    expect([(await engine.execute().done).status, said]).toEqual(['completed', [undefined]]);
  });

  it('stops the run if a later one has read what it changes, until somebody asks to repeat that', async () => {
    const { said, engine } = await added({ a: 2 });
    await expect(engine.register('say', { args: 'end' }).execute().done).rejects.toMatchObject({ code: 'changed' });
    await expect(engine.execute().done).rejects.toThrow(/read has used.*changed: 'again'/);
    await engine.execute({ changed: 'again' }).done;
    expect(said).toEqual([undefined, 2, 'end']);
  });

  it('only warns of a later one without a record of what it has read, as earlier releases have left it', async () => {
    const { said, cluster, open } = world();
    const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    onTestFinished(() => warnings.mockRestore());
    const first = () => open().register('say', { args: 'mail' });
    const actor = cluster.actor.bind(cluster);
    const earlier = vi.spyOn(cluster, 'actor').mockImplementation((...name) => ({
      ...actor(...name),
      call(handler, args, options) {
        Reflect.deleteProperty((args as { step?: object } | undefined)?.step ?? {}, 'read');
        return actor(...name).call(handler, args, options);
      },
    }));
    await first().execute().done;
    earlier.mockRestore();
    const engine = first().register('new', { job: 'write', args: { a: 1 }, insertBefore: 'say' });
    for (const takesSnapshot of [false, true, false]) {
      expect([(await engine.execute().done).status, said]).toEqual(['completed', ['mail']]);
      cluster.restart(takesSnapshot);
    }
    expect(await engine.log({ level: 'warn' })).toMatchObject([{ todo: expect.stringContaining("from: 'new'") }]);
    expect(warnings).toHaveBeenCalledOnce();
    await engine.execute({ from: 'new' }).done;
    expect(said).toEqual(['mail', 'mail']);
  });

  it('stops the run if it overwrites the result of a later one, until that is accepted', async () => {
    const { engine } = await added({ b: 2 });
    await expect(engine.execute().done).rejects.toThrow('write has used');
    await engine.accept('write');
    expect((await engine.execute({ changed: 'refuse' }).done).status).toBe('completed');
  });
});

describe('A resource', () => {
  it.each([false, true])(
    'is restored after a failure, or with deferUndo (%s) before the next attempt',
    async (deferUndo) => {
      const { said, open } = world();
      const engine = open().resource('db', { snapshot: 'keep', restore: 'say' });
      await engine
        .register('fail', { resources: ['db'], compensate: 'say', deferUndo })
        .execute()
        .done.catch(resultOf);
      expect(said).toHaveLength(deferUndo ? 0 : 2);
      expect((await engine.errors())[0]?.todo?.includes('deferUndo')).toBe(!deferUndo);
      await engine.execute().done.catch(resultOf);
      expect(said).toHaveLength(deferUndo ? 2 : 4);
    },
  );

  it('that is named without a list is refused for that', () => {
    const engine = world().open().resource('db', { snapshot: 'keep', restore: 'say' });
    expect(() => engine.register('keep', { resources: 'db' as never })).toThrow('a list of names');
  });

  it('may be added twice, but not with other options', () => {
    const engine = world().open();
    const add = (folder: string) => engine.resource('site', { snapshot: 'keep', restore: 'say', args: { folder } });
    add('a');
    add('a');
    expect(() => add('b')).toThrow('a resource "site" already');
  });

  it('whose token is too large fails its checkpoint before that runs', async () => {
    const { said, open } = world();
    const engine = open().resource('db', { snapshot: 'large', restore: 'say' });
    await engine
      .register('say', { resources: ['db'] })
      .execute()
      .done.catch(resultOf);
    expect([said, await engine.errors()]).toMatchObject([[], [{ message: expect.stringContaining('"db"') }]]);
  });

  it.each([undefined, {}])(
    'is restored without an argument that it has got after a snapshot with %j',
    async (first) => {
      const { said, open } = world();
      const at = (args: Record<string, string> | undefined) =>
        open()
          .resource('db', { snapshot: 'keep', restore: 'say', args })
          .register('keep', { resources: ['db'] });
      await at(first).execute().done;
      await at({ db: 'prod' }).execute({ backTo: 'keep' }).done;
      expect(said).toEqual([{ token: 'dev' }]);
    },
  );

  it.each(['snapshot', 'restore', 'discard'])('whose %s hangs can be cancelled', async (job) => {
    const { said, open } = world();
    const engine = open().resource('slow', { snapshot: 'keep', restore: 'say', [job]: 'hang' });
    const done = engine
      .register('fail', { resources: ['slow'] })
      .execute()
      .done.catch(resultOf);
    const ended =
      job === 'discard' ? done.then(() => engine.remove()).catch(String) : done.then(({ status }) => status);
    await vi.waitFor(() => expect(said).toContain('hang'), { interval: 5, timeout: 30_000 });
    await engine.cancel();
    expect(await ended).toContain('cancelled');
  });
});

describe('A run', () => {
  it('keeps a pause that it has not reached when it goes back', async () => {
    const { cluster, open } = world();
    const engine = open().register('keep').register('fail').register('say');
    await engine.execute({ pauseBefore: 'say' }).done.catch(resultOf);
    await engine.execute({ backTo: 'keep' }).done;
    expect(await listRuns(cluster)).toMatchObject([{ status: 'paused', pauseBefore: 'say' }]);
  });

  it('can repeat a `from` that has failed during its rollback, after it has undone what that waits for', async () => {
    const { cluster, open } = world();
    const first = (restore: string) =>
      open()
        .resource('db', { snapshot: 'keep', restore })
        .register('last', { job: 'keep', resources: ['db'] });
    const both = (restore: string) => first(restore).register('keep', { insertBefore: 'last' });
    await first('say').execute().done;
    await both('say').execute().done;
    await expect(both('fail').execute({ from: 'last' }).done).rejects.toMatchObject({ code: 'failed' });
    cluster.restart(true);
    expect((await both('say').execute({ from: 'last' }).done).status).toBe('completed');
  });

  it('undoes nothing for a checkpoint that a draining node has refused', async () => {
    const { said, cluster } = world();
    const refusals = [new ClusterError('maintenance', 'The node is draining.')];
    const call: typeof cluster.call = (job, args, options) => {
      const refusal = options?.onProgress && refusals.pop();
      return refusal ? Promise.reject(refusal) : cluster.call(job, args, options);
    };
    const engine = new Engine({ ...cluster, call }, { run: 'test' }).register('keep', { compensate: 'say' });
    expect((await engine.execute().done).status).toBe('completed');
    expect([refusals, said, await engine.errors()]).toEqual([[], [], []]);
  });

  it('says once why it waits for its log, and fails if the nodes leave out one that may have it', async () => {
    const { cluster } = world();
    const details = ['log', 'log', 'keeper'];
    async function* stream(): AsyncGenerator {
      const detail = details.shift();
      yield await Promise.reject(new ClusterError(detail ? 'unavailable' : 'closed', 'It may be on b.', { detail }));
    }
    const actor: typeof cluster.actor = (kind, key) => ({ ...cluster.actor(kind, key), stream });
    const handle = new Engine({ ...cluster, actor }, { run: 'test' }).register('say').execute();
    const lines: string[] = [];
    handle.on('line', ({ message }) => void lines.push(message));
    await expect(handle.done).rejects.toMatchObject({ code: 'unavailable', detail: 'keeper' });
    expect(lines).toEqual(['Waiting for the log of the run. It may be on b.']);
  });

  it('lets no checkpoint go on to another node by itself after an error that may come in its middle', async () => {
    const { cluster } = world();
    const limits: unknown[] = [];
    const call: typeof cluster.call = (job, args, options) => {
      if (options?.onProgress) limits.push(options.retry);
      return cluster.call(job, args, options);
    };
    await new Engine({ ...cluster, call }, { run: 'test' }).register('keep').execute().done;
    expect(limits).toEqual([{ down: 0, executor_lost: 0, lease_lost: 0, maintenance: 0, protocol_error: 0 }]);
  });

  it('says that a drain is why lines may be missing', async () => {
    const { cluster } = world();
    const call: typeof cluster.call = async (job, args, options) => {
      const value = await cluster.call(job, args, options);
      if (!['run', 'lines'].includes((args as { do: string }).do)) return value;
      throw new ClusterError('maintenance', 'The node is draining.', { detail: 'drain' });
    };
    const engine = new Engine({ ...cluster, call }, { run: 'test' }).register('keep');
    await engine.execute().done.catch(resultOf);
    expect((await engine.log())[0]?.message).toContain('since the node here is draining');
  });

  it('that is unknown cannot go back or accept a change, and stays unknown', async () => {
    const { cluster, open } = world();
    const engine = open().register('keep');
    const unknown = { code: 'unknown_run' };
    await expect(engine.plan({ backTo: 'keep' })).rejects.toMatchObject(unknown);
    await expect(engine.execute({ backTo: 'keep' }).done).rejects.toMatchObject(unknown);
    await expect(engine.accept('keep')).rejects.toMatchObject(unknown);
    await expect(new Run(cluster, { run: 'test' }).log()).rejects.toMatchObject(unknown);
  });

  it('is not taken from its execution by a dry run', async () => {
    const { said, open } = world();
    const real = open().register('hang').execute();
    await vi.waitFor(() => expect(said).toContain('hang'), { interval: 5, timeout: 30_000 });
    const dry = open().register('say').execute({ dryRun: true, takeOver: true });
    await expect(dry.done).rejects.toMatchObject({ code: 'busy' });
    await real.cancel();
    expect((await real.done.catch(resultOf)).status).toBe('cancelled');
  });

  it('whose removal has failed is to be removed again, not executed', async () => {
    const engine = world().open().resource('db', { snapshot: 'keep', restore: 'say', discard: 'fail' });
    await engine.register('keep', { resources: ['db'] }).execute().done;
    await expect(engine.remove()).rejects.toThrow('remove the run again');
  });
});

describe('A completed checkpoint', () => {
  it('stays if another is inserted before it, also after a plan', async () => {
    const { said, open } = world();
    const engine = open().register('one', { job: 'say', args: 1 });
    await engine.execute().done;
    await engine.plan();
    await engine.register('zero', { job: 'say', args: 0, insertBefore: 'one' }).execute().done;
    expect(said).toEqual([1, 0]);
  });

  it('has changed with the bytes of an ArrayBuffer in its arguments', async () => {
    const { open } = world();
    const giving = (byte: number) => open().register('say', { args: { bytes: Uint8Array.of(byte).buffer } });
    await giving(1).execute().done;
    expect((await giving(1).plan()).undo).toEqual([]);
    await expect(giving(2).plan()).rejects.toThrow('say has other arguments');
  });
});

describe('A compensation', () => {
  function releases() {
    const seen: unknown[] = [];
    const broken = new Set<unknown>();
    const jobs = {
      put: checkpoint(async (name, { document }) => document.set(await document.ensure('/live'), { name })),
      takeBack: checkpoint(async (name, { document }) => {
        if (broken.delete(name)) throw new Error('no');
        seen.push([name, ...(await document.values('/live.name')), ...(await document.values('/live.note'))]);
      }),
    };
    const cluster = clusterHere(jobs, dir);
    const engine = new Engine(cluster, { run: 'test' });
    for (const args of ['a', 'b', 'c']) engine.register(args, { job: 'put', args, compensate: 'takeBack' });
    const note = (text: string) =>
      engine.document.update(async (change) => change.set(await change.one('/live'), { note: text }));
    return { seen, broken, cluster, engine, note };
  }

  it('reads the document without the changes of later checkpoints', async () => {
    const { seen, engine, note } = releases();
    await engine.execute().done;
    await note('late');
    await engine.execute({ backTo: 'a' }).done;
    expect(seen).toEqual([
      ['c', 'c', 'late'],
      ['b', 'b'],
      ['a', 'a'],
    ]);
  });

  it.each([false, true])('that has failed reads the same, and updates since then (restart: %s)', async (restarts) => {
    const { seen, broken, cluster, engine, note } = releases();
    await engine.execute().done;
    broken.add('b');
    await expect(engine.execute({ backTo: 'a' }).done).rejects.toMatchObject({ code: 'failed' });
    await note('mended');
    if (restarts) cluster.restart(true);
    await engine.execute({ backTo: 'a' }).done;
    expect(seen.slice(1)).toEqual([
      ['b', 'b', 'mended'],
      ['a', 'a', 'mended'],
    ]);
  });
});

describe('A run that was executed while the list of runs was away', () => {
  async function missed() {
    const { cluster } = world();
    const refusing = { ...cluster.actor('runs', '*'), call: () => Promise.reject(new ClusterError('down', 'Away.')) };
    const actor = (kind: string, key: string) => (key === '*' ? refusing : cluster.actor(kind, key));
    await cluster
      .actor('runs', '*')
      .call('list', { name: 'test', status: 'paused', by: '', time: 0, command: ['old'] });
    const engine = new Engine({ ...cluster, actor }, { run: 'test', command: ['new'] });
    await engine.register('fail').register('say').execute({ pauseBefore: 'say' }).done.catch(resultOf);
    return { cluster, engine };
  }

  it('is not removed for its earlier age', async () => {
    expect(await removeRuns((await missed()).cluster, { olderThan: 3_600_000 })).toEqual([]);
  });

  it.each([false, true])('knows how it is resumed (from a snapshot: %s)', async (takesSnapshot) => {
    const { cluster, engine } = await missed();
    await engine.markDone('fail');
    cluster.restart(takesSnapshot);
    expect((await engine.overview()).listed).toMatchObject({ command: ['new'], pauseBefore: 'say' });
  });
});
