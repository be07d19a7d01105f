import { expect, it } from 'vitest';
import type { ChildSnapshot } from './child-admission.ts';
import { decideChild } from './child-admission.ts';

const calm = { usual: 48, most: 64, isMemoryShort: false, continuesChain: false, isOverdue: false };

// prettier-ignore
it.each<[name: string, taken: number, facts: Partial<ChildSnapshot>, expected: string]>([
  ['begins while the node has room', 47, {}, 'begins'],
  ['waits on a crowded node', 48, {}, 'waits'],
  ['passes there if it continues the chain', 63, { continuesChain: true }, 'passes'],
  ['passes there if none has for a while', 63, { isOverdue: true }, 'passes'],
  ['waits while memory is short, however long', 4, { isMemoryShort: true, isOverdue: true }, 'waits'],
  ['continues the chain while memory is short', 4, { isMemoryShort: true, continuesChain: true }, 'passes'],
  ['waits on a full node, however long', 64, { isOverdue: true }, 'waits'],
  ['waits there for a slot that will be free', 64, { continuesChain: true, hasRunningLeaf: () => true }, 'waits'],
  ['continues the chain there if none will', 64, { continuesChain: true }, 'passes'],
])('A child that may be a parent %s', (_name, taken, facts, expected) => {
  expect(decideChild({ ...calm, hasRunningLeaf: () => false, taken, ...facts })).toBe(expected);
});
