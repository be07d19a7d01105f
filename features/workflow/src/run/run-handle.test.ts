import { suiteFolder } from '@muster/rigs/cleanup';
import { once } from 'node:events';
import { describe, expect, it } from 'vitest';
import { clusterHere } from '../../test/cluster-here.ts';
import { checkpoint } from './checkpoint.ts';
import { Engine } from './engine.ts';

const dir = suiteFolder('muster-run-handle-');

const jobs = {
  check: checkpoint(() => undefined),
  migrate: checkpoint(() => Promise.reject(new Error('The column exists already.'))),
  charge: checkpoint((final: boolean) => {
    throw Object.assign(new Error('The card is declined.'), { code: 'declined', final });
  }),
  throws: checkpoint((fields: object) => Promise.reject(Object.assign(new Error('Not now.'), fields))),
  wait: checkpoint((_, { signal }) => signal.aborted || once(signal, 'abort')),
};
const open = () => new Engine(clusterHere(jobs, dir), { run: 'test' });

describe('`done`', () => {
  it.each([false, true])('rejects with the error of a failed checkpoint (dry run: %s)', async (dryRun) => {
    await expect(open().register('migrate').execute({ dryRun }).done).rejects.toMatchObject({
      code: 'failed',
      message: expect.stringContaining('migrate: The column exists already. Remove') as string,
      result: { status: 'failed', failed: ['migrate'] },
    });
  });

  it.each([false, true])('rejects for good after a cancel, which itself resolves (begun: %s)', async (hasBegun) => {
    const handle = open().register('wait').execute();
    if (hasBegun) await handle.accepted;
    const result = { status: 'cancelled', failed: [] };
    expect(await handle.cancel()).toEqual(result);
    await expect(handle.done).rejects.toMatchObject({ code: 'cancelled', result, final: true });
  });

  it.each([false, true])('has the error of the checkpoint as its cause, and is as final (%s)', async (final) => {
    const { done } = open().register('charge', { args: final }).execute();
    await expect(done).rejects.toMatchObject({ final, cause: { message: 'The card is declined.', code: 'declined' } });
  });

  it('is final if the error of any failed checkpoint is', async () => {
    const engine = open().register('migrate').register('charge', { args: true, parallel: true });
    const { done } = engine.execute({ stopOnError: false, concurrency: 1 });
    await expect(done).rejects.toMatchObject({ final: true, cause: { code: 'declined' } });
  });

  it.each([
    [{ later: 500 }, 500],
    [{}, undefined],
    [{ final: true }, undefined],
  ])('asks a queue to run it later only if all failed checkpoints do (other: %j)', async (args, later) => {
    const engine = open().register('throws', { args: { later: 100 } });
    engine.register('other', { job: 'throws', args, parallel: true });
    const error = await engine.execute({ stopOnError: false }).done.catch((thrown: unknown) => thrown);
    expect((error as { later?: number }).later).toBe(later);
  });

  it.each([{ final: true }, { later: 100 }])('passes on %j of a compensation', async (args) => {
    const engine = open().register('check', { args, compensate: 'throws' });
    await engine.execute().done;
    await expect(engine.execute({ from: 'check' }).done).rejects.toMatchObject({ code: 'failed', ...args });
  });

  it('resolves after a pause', async () => {
    const { done } = open().register('check').register('migrate').execute({ pauseBefore: 'migrate' });
    expect(await done).toEqual({ status: 'paused', failed: [] });
  });

  it('is no unhandled rejection if nobody awaits a failed run', async () => {
    const engine = open().register('migrate');
    engine.execute();
    await expect.poll(() => engine.overview(), { timeout: 30_000 }).toMatchObject({ status: 'failed', isHeld: false });
  });
});

it('A pause resolves also if the execution ends otherwise, so nobody has to await it', async () => {
  const handle = open().register('wait').execute();
  const paused = handle.pause();
  await handle.cancel();
  expect(await paused).toEqual({ status: 'cancelled', failed: [] });
});

it('An execution says that it keeps an edited checkpoint', async () => {
  const cluster = clusterHere(jobs, dir);
  const engine = new Engine(cluster, { run: 'test' }).register('check');
  await engine.execute().done;
  cluster.load({ check: jobs.migrate });
  const lines: string[] = [];
  await engine.execute().on('line', ({ message }) => lines.push(message)).done;
  expect(lines).toEqual([expect.stringMatching(/^check: .*kept although it has other code/)]);
});
