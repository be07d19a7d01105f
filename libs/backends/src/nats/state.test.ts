import { expect, it } from 'vitest';
import type { NatsConnection } from './connection.ts';
import { consumersOf, streamsOf } from './state.ts';

const names = Array.from({ length: 50 }, (_, n) => `${100 + n}`);

/** Lists 20 at a time, and then loses the first. */
function server(answerOf: (page: readonly string[], total: number) => object): NatsConnection {
  const left = [...names];
  const request = async (_: string, text: string): Promise<unknown> => {
    const { offset } = JSON.parse(text) as { offset: number };
    const answer = { limit: 20, ...answerOf(left.slice(offset, offset + 20), left.length) };
    left.shift();
    return { json: () => answer };
  };
  return { request } as never;
}

it('lists every stream that stays, although others are removed between two pages', async () => {
  const nats = server((page, total) => ({ total, streams: page.map((name) => ({ config: { name } })) }));
  expect((await streamsOf(nats, '>')).map(({ config }) => config.name)).toEqual(names);
});

it('lists all consumers of a cluster that gives the length of a page as the total', async () => {
  const nats = server((page) => ({ total: page.length, consumers: page.map((name) => ({ name })) }));
  expect((await consumersOf(nats, 'S')).map(({ name }) => name)).toEqual(names);
});

it('fails rather than give a list without those whose servers have not answered', async () => {
  const nats = server(() => ({ total: 0, missing: ['silent'] }));
  for (const list of [streamsOf, consumersOf])
    await expect(list(nats, 'S')).rejects.toMatchObject({
      code: 'unreachable',
      detail: expect.stringContaining('silent') as string,
    });
});
