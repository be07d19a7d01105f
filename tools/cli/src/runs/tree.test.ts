import type { Overview } from '@muster/workflow';
import { describe, expect, it } from 'vitest';
import { LiveRegion, lineOf, treeLines } from './tree.ts';

const step = {
  name: 'build',
  state: 'running',
  percent: 50,
  attempt: 2,
  node: 'a',
  after: [],
  text: 'half\u001b[2J',
} as const;
const run: Overview = {
  ...{ name: 'release', status: 'running', isHeld: true, by: '1@here', completed: [] },
  view: {
    percent: 25,
    steps: [step, { ...step, name: 'go-live', state: 'waiting', percent: 0, attempt: 0, node: '', text: '' }],
  },
};

describe('A run on the screen', () => {
  it('has a bar for itself and for each checkpoint, and lets nobody move the cursor', () => {
    expect(treeLines(run)).toEqual([
      'release     [######..................]  25 %  running',
      '├─ build    [############............]  50 %  running, on a, attempt 2, half·[2J',
      '└─ go-live  [........................]   0 %  waiting',
    ]);
  });

  it('is interrupted if its process is gone', () => {
    expect(treeLines({ ...run, isHeld: false })[0]).toMatch(/interrupted$/);
  });

  it('is drawn again in the same place, below the lines of its log', () => {
    const written: string[] = [];
    const region = new LiveRegion((text) => written.push(text));
    region.draw(['a', 'b']);
    region.draw(['c'], ['log']);
    expect(written).toEqual(['a\nb\n', '\u001b[F\u001b[F\u001b[Jlog\nc\n']);
  });
});

it('A line of the log says when, who, where, and what to do', () => {
  const line = { number: 1, time: 0, level: 'error', checkpoint: 'build', attempt: 1, node: 'a' } as const;
  expect(lineOf({ ...line, message: 'no room', fields: { disk: 'c', stack: 'at …' }, todo: 'Make room.' })).toBe(
    '00:00:00.000 error build on a: no room disk=c -> Make room.',
  );
});
