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
