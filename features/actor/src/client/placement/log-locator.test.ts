import { expect, it } from 'vitest';
import { LogLocator } from './log-locator.ts';

/** Nodes by what they say of the log; an error: they do not answer. */
function bench(says: Record<string, 'here' | 'given' | 'none' | 'silent'>, later: typeof says = {}) {
  const asked: string[] = [];
  const jobs = new Map([['account.add', {}]]);
  const holders = new LogLocator({
    nodes: () => Object.keys(says).map((name) => ({ name, address: `ws://${name}`, state: 'up', jobs })),
    ask: async (order, _name, node) => {
      asked.push(`${order} ${node}`);
      if (says[node] === 'silent') throw new Error('no answer');
      const reason = order === 'begin' ? 'here' : (says[node] ?? 'none');
      says[node] = later[node] ?? says[node] ?? 'none';
      return { reason };
    },
    found: (_name, node) => asked.push(`found ${node}`),
    journey: () => '1',
  });
  return { asked, locate: () => holders.locate({ kind: 'account', key: 'k' }) };
}

it('A durable actor lives where its log is, whichever nodes do not answer', async () => {
  const { locate, asked } = bench({ a: 'none', b: 'silent', c: 'here' });
  expect(await Promise.all([locate(), locate()])).toEqual(['c', 'c']);
  expect(asked).toEqual(['where a', 'where b', 'where c', 'found c']);
});

it('A durable actor begins only after every node has said that it has no log of it', async () => {
  const { locate, asked } = bench({ a: 'none', b: 'none' });
  const home = await locate();
  expect(asked.slice(2)).toEqual([`begin ${home}`, `found ${home}`]);
  await expect(bench({ a: 'none', b: 'silent' }).locate()).rejects.toMatchObject({
    code: 'unavailable',
    message: expect.stringContaining('it may be on b') as string,
  });
});

it.each([
  ['is removed if another node still has the log', 'here', true],
  ['stays if the other node has said only earlier that it has the log', 'given', false],
] as const)('A log that has begun to leave %s', async (_, a, isRemoved) => {
  const { locate, asked } = bench({ a: 'here', b: 'given' }, { a });
  await locate();
  expect(asked.includes('gone b')).toBe(isRemoved);
});
