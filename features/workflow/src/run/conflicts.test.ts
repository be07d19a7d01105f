import { suiteFolder } from '@muster/rigs/cleanup';
import { expect, it } from 'vitest';
import { EngineError } from '../errors.ts';
import { clusterHere } from '../../test/cluster-here.ts';
import { checkpoint } from './checkpoint.ts';
import { Engine } from './engine.ts';
import { resultOf } from './run-handle.ts';

const dir = suiteFolder('muster-conflicts-');

it.each(['commit', 'question'])('A run logs only the last conflict of a %s as an error', async (at) => {
  const loses = checkpoint(async (_: unknown, { document, attempt }) => {
    if (at === 'question') throw new EngineError('conflict');
    document.set(await document.one('/counter'), { value: 0 });
    await engine.document.update(async (change) => change.set(await change.one('/counter'), { value: attempt }));
  });
  const engine: Engine = new Engine(clusterHere({ loses }, dir), { run: 'test' }).register('loses');
  await engine.document.update((change) => void change.insert(change.root, { name: 'counter' }));
  expect((await engine.execute().done.catch(resultOf)).status).toBe('failed');
  expect((await engine.log()).map(({ level }) => level)).toEqual(['warn', 'warn', 'warn', 'error']);
});
