import { virtualClock } from '@muster/base/testing';
import { expect, it, vi } from 'vitest';
import { Post } from './post.ts';

it('A reset ends the messages of this node, and tells the others at once', () => {
  const [send, broke] = [vi.fn<() => void>(), vi.fn<() => void>()];
  new Post({ address: 'a', clock: virtualClock(), others: () => ['b'], heard() {}, send, broke }).reset('why');
  expect(broke.mock.calls).toEqual([[undefined, 'why', false]]);
  expect(send.mock.calls).toEqual([[{ to: 'b', head: { is: 'break', from: 'a', id: 0 } }]]);
});
