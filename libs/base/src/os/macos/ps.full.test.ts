import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Row } from './ps.ts';
import { parseTable, Ps } from './ps.ts';
import { findTree, knownFrom, noteOf } from './trees.ts';

describe('The table of ps', () => {
  it('is read with the padding and the times of macOS, and without zombies', () => {
    const table = parseTable(
      [
        '    1     0     1 Ss    13424 123:45.67 Tue Dec  1 09:39:14 2026     /sbin/launchd',
        '41234 41200 41234 RNs   61440   0:00.25 Tue Dec 29 00:00:01 2026     node main.js A=1',
        '41240 41234 41234 Z         0   0:00.00 Tue Dec 29 00:00:02 2026     <defunct>',
        '  700     1   700 S       100 1-02:00:00 Tue Dec 29 00:00:02 2026',
        '',
      ].join('\n'),
    );
    expect(table.map(({ pid, cpuSeconds }) => [pid, cpuSeconds])).toEqual([
      [1, 7_425.67],
      [41_234, 0.25],
      [700, 93_600],
    ]);
    expect(table[0]?.start).toBe(Date.UTC(2026, 11, 1, 9, 39, 14) / 1_000);
    expect(table[1]).toMatchObject({ parent: 41_200, group: 41_234, isRunnable: true, resident: 60 * 2 ** 20 });
    expect(table[1]?.words).toContain(' A=1 ');
  });
});

describe('A tree in that table', () => {
  const tree = { pid: 10, start: 100, marker: 'M=a-1' };
  const row = (pid: number, facts: Partial<Row> = {}): Row => {
    return {
      pid,
      parent: 1,
      group: pid,
      isRunnable: false,
      resident: 0,
      cpuSeconds: 0,
      start: 100,
      words: ' ',
      ...facts,
    };
  };
  const pidsIn = (table: Row[], known?: Map<number, number>): number[] =>
    findTree(table, tree, known)
      .map(({ pid }) => pid)
      .sort((a, b) => a - b);

  it('has its group, the processes with its marker, and their children and groups', () => {
    const own = [
      row(10),
      row(11, { group: 10 }),
      row(12, { parent: 11 }),
      row(13, { group: 12 }),
      row(14, { words: ' x M=a-1 ' }),
    ];
    expect(pidsIn([...own, row(20), row(21, { words: ' x M=a-12 ' })])).toEqual([10, 11, 12, 13, 14]);
  });

  it('does not have a later process with its PID, nor the group of that', () => {
    expect(pidsIn([row(10, { start: 200 }), row(11, { group: 10, start: 200 })])).toEqual([]);
  });

  it('keeps a process whose parent has died since the last look, but not its successor', () => {
    const known = new Map<number, number>();
    pidsIn([row(10), row(11, { parent: 10 }), row(12, { parent: 10 })], known);
    expect(pidsIn([row(11), row(12, { start: 200 })], known)).toEqual([11]);
  });

  it('has what a detached shell has left in its group, though the environment of that is hidden', () => {
    expect(pidsIn([row(31, { group: 30 }), row(32, { group: 30, start: 900 })], new Map([[30, 100]]))).toEqual([31]);
  });

  it('has all that a detached shell has left while the executor was too busy to note its end', () => {
    const left = [row(31, { group: 30, start: 900 })];
    const started = noteOf(30, 100, false);
    expect(pidsIn(left, knownFrom(started, left))).toEqual([31]);
    expect(pidsIn(left, knownFrom(started + noteOf(30, 101, true), left))).toEqual([]);
    const successors = [row(30, { start: 900 }), ...left];
    expect(pidsIn(successors, knownFrom(started, successors))).toEqual([]);
  });
});

it('One failure of ps does not make later runs use an option that hides environments', () => {
  const table = { pid: 0, stdout: `${process.pid} 1 1 S 1 0:00.00 Tue Dec  1 09:39:14 2026 node`, stderr: '' };
  const failure = { pid: 0, stdout: '', stderr: 'ps: out of memory' };
  const run = vi.spyOn(process.getBuiltinModule('node:child_process'), 'spawnSync');
  for (const outcome of [table, failure, table]) run.mockReturnValueOnce(outcome as never);
  const ps = new Ps();
  onTestFinished(() => run.mockRestore());
  ps.now();
  expect(() => ps.now()).toThrow(/out of memory/);
  ps.now();
  expect(run.mock.calls.map(([, words]) => words?.includes('-E'))).toEqual([true, true, true]);
});
