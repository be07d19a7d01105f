import { ClusterError } from '@muster/base';
import { virtualClock } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { clusterHere } from '../../test/cluster-here.ts';
import { checkpoint } from './checkpoint.ts';
import { Engine } from './engine.ts';
import { Run } from './run.ts';

it('A run is still unknown after a refused command', async () => {
  const cluster = clusterHere({ say: checkpoint(() => undefined), unsay: checkpoint(() => undefined) }, 'unused');
  const run = new Run(cluster, { run: 'test' });
  const engine = new Engine(cluster, { run: 'test' }).register('say').register('unsay');
  await expect(engine.markDone('unsay')).rejects.toThrow('say is not completed');
  await expect(run.remove()).rejects.toMatchObject({ code: 'unknown_run' });
  await expect(engine.execute({ from: 'unsay' }).done).rejects.toThrow('say is not completed');
  await expect(run.log()).rejects.toMatchObject({ code: 'unknown_run' });
});

it('A run is followed on when its owner moves, and hears of the execution only a moment later', async () => {
  const overview = (isHeld: boolean, status = 'running') => ({ is: 'value', value: { status, isHeld } });
  const clock = virtualClock();
  let looks = 0;
  const call = async () => overview((looks += 1) > 2);
  async function* stream(): AsyncGenerator {
    if (looks > 0) return yield* [overview(looks > 2), overview(false, 'completed')];
    yield overview(true);
    throw new ClusterError('maintenance', 'The actor moves.');
  }
  const run = new Run({ actor: () => ({ call, stream }) }, { run: 'test', clock });
  const seen: unknown[] = [];
  const following = (async () => {
    for await (const { status, isHeld } of run.follow()) seen.push(`${status} ${isHeld}`);
  })();
  await Promise.all([following, clock.pass(1_000)]);
  expect(seen).toEqual(['running true', 'running true', 'completed false']);
});

it('Following a run ends with its signal, although no node answers', async () => {
  const end = new AbortController();
  const clock = virtualClock();
  const call = (): Promise<never> => (end.abort(), new Promise(() => undefined));
  async function* stream(): AsyncGenerator {
    yield* [];
    throw new ClusterError('unavailable', 'No node is up.');
  }
  const next = new Run({ actor: () => ({ call, stream }) }, { run: 'test', clock }).follow(end.signal).next();
  await clock.pass(1_000);
  expect(await next).toMatchObject({ done: true });
});
