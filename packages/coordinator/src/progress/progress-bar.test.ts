import { virtualClock } from '@muster/rexi/testing';
import type { VirtualClock } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import type { NoticeSource } from '../contract/options.ts';
import type { ProgressBar, ProgressOptions } from './progress-bar.ts';
import { progressBar } from './progress-bar.ts';
import { progressText } from './text.ts';

const from = (ref: string): NoticeSource => ({ ref, node: 'w1', trace: undefined });

interface Rig {
  readonly clock: VirtualClock;
  readonly written: string[];
  readonly bar: ProgressBar;
}

function rig(isTTY: boolean, options: Partial<ProgressOptions> = {}, columns = 100): Rig {
  const clock = virtualClock();
  const written: string[] = [];
  const stream = { isTTY, columns, write: (text: string) => written.push(text) };
  return { clock, written, bar: progressBar({ stream, clock, label: 'ingest', ...options }) };
}

describe('On a terminal', () => {
  it('the bar appears with the first value, is redrawn in its line, and stays at the end', async () => {
    const { clock, written, bar } = rig(true, { total: 1_000 });
    bar.add(250);
    await clock.pass(1_000);
    bar.add(250);
    bar.end();
    expect(written).toEqual([
      '\ringest  [######------------------]  25%  250/1,000  0.0s left  0.0s\u001b[K',
      '\ringest  [############------------]  50%  500/1,000  1.0s left  1.0s\u001b[K',
      '\n',
    ]);
  });

  it('the bar is redrawn at most ten times a second, with the latest value', async () => {
    const { clock, written, bar } = rig(true);
    for (let i = 0; i < 1_000; i += 1) {
      bar.add();
      await clock.pass(1);
    }
    expect(written.length).toBeLessThanOrEqual(11);
    expect(written.at(-1)).toMatch(/ingest {2}1,000 {2}/);
  });

  it('the bar never fills the whole line', () => {
    const { written, bar } = rig(true, { total: 10 }, 20);
    bar.add();
    expect(written).toEqual(['\ringest  [##--------\u001b[K']);
  });
});

describe('elsewhere', () => {
  it('Without a terminal, there is a line at intervals and one at the end', async () => {
    const { clock, written, bar } = rig(false);
    for (let i = 0; i < 12; i += 1) {
      bar.add();
      await clock.pass(1_000);
    }
    bar.end();
    expect(written).toEqual(['ingest  5  5.0s\n', 'ingest  10  10s\n', 'ingest  12  12s\n']);
  });
});

describe('The progress of jobs', () => {
  const shown = ({ bar, written }: Rig): string | undefined => {
    bar.end();
    return written.at(-1);
  };

  it('adds up the newest value of each part', () => {
    const r = rig(false);
    r.bar.onProgress({ done: 1, total: 10 }, 'a', from('r-1'));
    r.bar.onProgress({ done: 5, total: 10 }, 'a', from('r-1'));
    r.bar.onProgress(2, undefined, from('r-2'));
    r.bar.onProgress({ done: 3, total: 10 }, undefined, from('r-3'));
    expect(shown(r)).toContain('50%  10/20');
  });

  it.each([
    ['uses the pieces that replace a shard', 5, [8, 10], '90%  18/20'],
    ['counts a shard once if it has more progress than its pieces', 16, [1, 10], '80%  16/20'],
    ['counts a shard once if some pieces have not reported yet', 5, [10], '25%  5/20'],
  ])('%s, if shards overlap', (_what, whole, pieces, text) => {
    const r = rig(false);
    const half = { ...from('r-1'), range: [0, 7] } as const;
    r.bar.onProgress({ done: whole, total: 20 }, '0-7', half);
    pieces.forEach((done, i) => {
      const range = [i * 4, i * 4 + 3] as const;
      r.bar.onProgress({ done, total: 10 }, '0-7', { ...from(`r-${i + 2}`), range });
    });
    expect(shown(r)).toContain(text);
  });

  it('continues with the attempt that replaces a lost one', () => {
    const r = rig(false, { total: 10 });
    r.bar.onProgress(9, 1, from('r-1'));
    r.bar.onProgress(4, 1, from('r-2'));
    r.bar.onProgress(1, '1', from('r-3'));
    expect(shown(r)).toContain('5/10');
  });

  it('ignores invalid values', () => {
    const r = rig(false);
    for (const value of [undefined, null, 'x', -1, Number.NaN, Infinity, {}, { done: '3' }, [], 2n]) {
      r.bar.onProgress(value, undefined, from('r-1'));
    }
    expect(shown(r)).toBeUndefined();
  });
});

describe('end()', () => {
  it('can be called twice, and nothing is written afterwards', async () => {
    const { clock, written, bar } = rig(true);
    {
      using scoped = bar;
      scoped.add(1);
      scoped.add(1);
    }
    const before = written.length;
    bar.end();
    bar.add(1);
    await clock.pass(10_000);
    expect(written).toHaveLength(before);
    expect(written.at(-1)).toBe('\n');
  });

  it('writes nothing if there was no progress', () => {
    const { written, bar } = rig(true);
    bar.end();
    expect(written).toEqual([]);
  });
});

it('ignores errors of the stream', () => {
  let told: (() => void) | undefined;
  const stream = {
    isTTY: true,
    write(): never {
      throw new Error('EPIPE');
    },
    on: (_event: 'error', heard: () => void) => (told = heard),
  };
  const bar = progressBar(stream);
  bar.add();
  bar.end();
  told?.();
  expect(told).toBeTypeOf('function');
});

it.each([
  [{ done: 30, total: 20, elapsed: 61_000 }, '[########################]  100%  30/20  1m01s'],
  [{ done: 1, total: 3_600, elapsed: 2_000 }, '[------------------------]  0%  1/3,600  1h59m left  2.0s'],
  [{ done: 1_234_567.8, total: undefined, elapsed: 59_999 }, '1,234,567  1m00s'],
])('formats %j as %s', (view, text) => {
  expect(progressText({ label: '', ...view })).toBe(text);
});

it('removes control characters from the label', () => {
  expect(progressText({ label: 'a\u001b[2J\nb', done: 1, total: undefined, elapsed: 0 })).toBe('a?[2J?b  1  0.0s');
});
