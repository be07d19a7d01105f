import { expect, it } from 'vitest';
import { Messages } from './messages.ts';

const names = Array.from({ length: 50 }, (_, n) => `S.${100 + n}`);

/** Of a server that names 20 subjects at a time, and then loses the first `removed`. */
function subjectsWhile(removed: number): Promise<readonly string[]> {
  const left = [...names];
  const request = async (_: string, text: string): Promise<unknown> => {
    const { offset } = JSON.parse(text) as { offset: number };
    const subjects = Object.fromEntries(left.slice(offset, offset + 20).map((name) => [name, 1]));
    const answer = { total: left.length, state: { subjects } };
    left.splice(0, removed);
    return { json: () => answer };
  };
  return new Messages({ request } as never, { config: { name: 'S' } } as never).subjects('S.*');
}

it('lists every subject that stays, although others are removed between two pages', async () => {
  expect(await subjectsWhile(1)).toEqual(names);
});

it('fails to list subjects if so many are removed that one may be skipped', async () => {
  await expect(subjectsWhile(10)).rejects.toMatchObject({ code: 'unreachable' });
});

/** Of a stream with replicas on 2.9, whose server gives these answers about it, and has one message. */
function withReplicas(info: object): Messages {
  const streams = {
    info: async () => info,
    getMessage: async () => ({ seq: 2, data: new TextEncoder().encode('hello') }),
  };
  const nats = {
    version: '2.9.10',
    request: async () => ({ json: () => info }),
    ask: (question: (manager: object) => unknown) => question({ streams }),
  };
  return new Messages(nats as never, { config: { name: 'S', num_replicas: 3 } } as never);
}

it('neither lists nor removes by the word of a replica that has no leader', async () => {
  const messages = withReplicas({ cluster: { replicas: [{}, {}] }, state: { last_seq: 1 } });
  await expect(messages.subjects('S.*')).rejects.toThrow('has no leader');
  for (const isFinal of [true, false])
    await expect(messages.remove({ filter: 'S.a' }, isFinal)).rejects.toMatchObject({ code: 'unreachable' });
});

it('gives a Buffer also when the leader has answered', async () => {
  expect(String((await withReplicas({}).get({ last_by_subj: 'S.a' }))?.data)).toBe('hello');
});
