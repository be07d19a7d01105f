import { expect, it } from 'vitest';
import { Random } from '../simulation/random.ts';
import { drawProgram } from './draw.ts';
import type { Action } from './program.ts';

function exclusiveStreams(action: Action): number {
  if (action.do === 'together')
    return action.times * action.actions.reduce((sum, one) => sum + exclusiveStreams(one), 0);
  if (action.do !== 'read' || action.job !== 'ownRows') return 0;
  const { over = { parts: 1 } } = action;
  return typeof over === 'string' ? { shards: 4, nodes: 2 }[over] : over.parts;
}

it('A crowd reads many exclusive streams at once, but fewer than a node has executors', () => {
  const programs = Array.from({ length: 10_000 }, (_, seed) => drawProgram(new Random(seed), ['read']));
  const max = Math.max(...programs.flatMap(({ actions }) => actions.map(exclusiveStreams)));
  expect(max).toBeGreaterThan(32);
  expect(max).toBeLessThan(64);
});
