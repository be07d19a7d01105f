import { expect, it } from 'vitest';
import { Random } from '../simulation/random.ts';
import { drawProgram } from './draw.ts';

function exclusiveStreams(action) {
  if (action.do === 'together')
    return action.times * action.actions.reduce((sum, one) => sum + exclusiveStreams(one), 0);
  if (action.job !== 'ownRows') return 0;
  return { shards: 4, nodes: 2 }[action.over] ?? action.over?.parts ?? 1;
}

it('A crowd reads many exclusive streams at once, but fewer than a node has executors', () => {
  const programs = Array.from({ length: 10_000 }, (_, seed) => drawProgram(new Random(seed), ['read']));
  const most = Math.max(...programs.flatMap(({ actions }) => actions.map(exclusiveStreams)));
  expect(most).toBeGreaterThan(32);
  expect(most).toBeLessThan(64);
});
