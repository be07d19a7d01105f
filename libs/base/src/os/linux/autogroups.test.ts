import { expect, it } from 'vitest';
import { Autogroups } from './autogroups.ts';

/** A kernel that takes one change in each tick of the timers. */
function kernel(): { groups: Autogroups; set: number[][]; ended: Set<number>; pass(turns: number): number } {
  const [set, ended, timers] = [[] as number[][], new Set<number>(), [] as (() => void)[]];
  let isOpen = true;
  const after = (_: number, fire: () => void): { cancel(): void } => (timers.push(fire), { cancel: () => undefined });
  const groups = new Autogroups({ after }, (pid, niceness) => {
    if (ended.has(pid) || !isOpen) throw Object.assign(new Error('no'), { code: ended.has(pid) ? 'ENOENT' : 'EAGAIN' });
    isOpen = false;
    set.push([pid, niceness]);
  });
  const pass = (turns: number): number => {
    for (let turn = 0; turn < turns; turn += 1) {
      isOpen = true;
      for (const fire of timers.splice(0)) fire();
    }
    return timers.length;
  };
  return { groups, set, ended, pass };
}

it('Sessions that stand back together all get their niceness, though Linux takes one at a time', () => {
  const linux = kernel();
  for (const pid of [1, 2, 3]) linux.groups.set(pid, 10);
  expect(linux.pass(0)).toBe(1);
  expect(linux.pass(2)).toBe(0);
  expect(linux.set.join(' ')).toBe('1,10 2,10 3,10');
});

it('A session that has ended or was killed meanwhile does not stand back later', () => {
  const linux = kernel();
  for (const pid of [1, 2, 3, 4]) linux.groups.set(pid, 10);
  linux.ended.add(2);
  linux.groups.set(3, 0);
  expect(linux.pass(1)).toBe(0);
  expect(linux.set.join(' ')).toBe('1,10 4,10');
});
