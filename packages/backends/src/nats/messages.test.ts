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
