import { ClusterError } from '@muster/base';
import { expect, it } from 'vitest';
import type { Source } from '../source.ts';
import { actorPage } from './actor-answers.ts';

function answer(node: string, actors: Readonly<Record<string, string>>): object {
  const facts = Object.entries(actors).map(([key, phase]) => ({ kind: 'cart', key, phase }));
  return { node, address: node, value: { actors: facts, more: 0 } };
}

it('A search includes the actors in the memory of a node of 0.6, once each, and says what it lacks', async () => {
  const error = new ClusterError('bad_options', 'Unknown field "search"; known fields: limit, kind.');
  const actors = async ({ search }: { readonly search?: string }): Promise<object> =>
    search === undefined
      ? { answers: [answer('old', { ann: 'ready', bob: 'ready' })], failures: [] }
      : { answers: [answer('new', { anna: 'stored', ann: 'stored' })], failures: [{ address: 'old', error }] };
  const source = { actors } as unknown as Source;
  expect(await actorPage({ source, now: () => 0, format: String }, new URLSearchParams('search=ANN'))).toMatchObject({
    list: [
      { key: 'ann', node: 'old', phase: 'ready' },
      { key: 'anna', phase: 'stored' },
    ],
    missing: [{ node: 'some actors (node old)' }],
  });
});

it('Neither the address of a page nor the search of an observer gives away a key that format hides', async () => {
  const keys = Array.from({ length: 5_000 }, (_, n) => `${1_000 + n}-secret`);
  const actors = async ({ after = '', limit = 0 }): Promise<object> => {
    const rest = keys.filter((key) => `cart/${key}` > after).map((key) => ({ kind: 'cart', key }));
    const value = { actors: rest.slice(0, limit), more: Math.max(0, rest.length - limit) };
    return { answers: [{ node: 'a', value }], failures: [] };
  };
  const source = { actors } as unknown as Source;
  const format = (text: string): string => text.replace('secret', '***');
  const ask = (query: string, showJobData = false): ReturnType<typeof actorPage> =>
    actorPage({ source, now: () => 0, format, showJobData }, new URLSearchParams(query));
  const first = await ask('');
  expect(JSON.stringify(first)).not.toContain('secret');
  expect((await ask(`page=${first.next}`)).list[0]?.key).toBe('1100-***');
  expect(await ask('page=50')).toMatchObject({ list: { length: 100, 99: { key: '5999-***' } }, next: undefined });
  expect(await ask('search=sec')).toMatchObject({ list: [], next: undefined });
  expect((await ask('search=sec', true)).list).toHaveLength(100);
});
