import type { MergeOptions } from 'muster';
import { Cluster } from 'muster';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';

interface Post {
  readonly id: number;
}

let cluster: Cluster;
beforeAll(async () => {
  const jobs = new URL('../fixtures/paged-jobs.mjs', import.meta.url);
  cluster = await Cluster.local({
    jobs,
    nodes: 1,
    executors: 2,
    shards: [0, 1, 2, 3].map((id) => ({ id, nodes: ['n1'] })),
  });
});
afterAll(() => cluster.close());

const newest = { by: 'id', direction: 'desc' } as const;
type Options = Pick<MergeOptions<Post>, 'startAfter' | 'unique' | 'direction' | 'limit' | 'skip'>;

async function page(args: object, options: Options = {}, job = 'posts') {
  const rows = cluster.merge<Post>(job, args, { ...newest, unique: true, limit: 2, ...options });
  return { ids: (await rows.toArray()).map(({ id }) => id), token: rows.pageToken(), bookmark: rows.bookmark };
}

describe('Pages in a unique order', () => {
  it('continue behind one position, also on shards that had no row and got new ones', async () => {
    const { token, bookmark } = await page({ count: 100 }, { skip: 1 });
    expect(bookmark?.parts).toHaveLength(1);
    expect((await page({ count: 200 }, { startAfter: token })).ids).toEqual([96, 95]);
    const startAfter = JSON.parse(JSON.stringify(bookmark)) as typeof bookmark;
    expect((await page({ count: 200 }, { startAfter })).ids).toEqual([96, 95]);
  });

  it('take a token with a position for each shard, and give none at the end', async () => {
    const first = await page({ count: 4 }, { unique: false });
    const second = await page({ count: 4 }, { startAfter: first.token });
    const third = await page({ count: 4 }, { startAfter: second.token });
    expect([second.ids, third.ids, third.token]).toEqual([[1, 0], [], undefined]);
  });

  it('refuse a tie at the end of a page, and their token without the declaration', async () => {
    await expect(page({ count: 9, flaw: 'ties' }, { limit: 1 })).rejects.toThrow(/unique, but 8 came after 8/);
    const { token: startAfter } = await page({ count: 9 });
    await expect(page({ count: 9 }, { startAfter, unique: false })).rejects.toMatchObject({ detail: 'token' });
  });
});

describe.each([true, false])('A page with unique: %s', (unique) => {
  it('refuses the token of another order, and a job that starts over', async () => {
    const args = { count: 9, flaw: 'starts over' };
    const next = { unique, startAfter: (await page(args, { unique })).token };
    await expect(page(args, { ...next, direction: 'asc' })).rejects.toMatchObject({ detail: 'token' });
    await expect(page(args, next)).rejects.toThrow(/only rows behind ctx.startAfter/);
  });
});

describe('More exclusive parts than executors', () => {
  /** Each shard has more rows than a window. */
  const count = 20_000;

  it('take turns without an order', async () => {
    expect(await cluster.scatter('once', { count }).toArray()).toHaveLength(count);
  });

  it('take turns for several pages at once', async () => {
    const pages = await Promise.all([100, 200, 300].map((each) => page({ count: each }, {}, 'once')));
    expect(pages.flatMap(({ ids }) => ids)).toEqual([99, 98, 199, 198, 299, 298]);
  });

  it('take turns in a long merge if they can resume, and are refused otherwise', async () => {
    const { ids } = await page({ count }, { limit: count });
    expect(ids).toEqual(Array.from({ length: count }, (_, at) => count - 1 - at));
    await expect(page({ count }, { limit: count }, 'once')).rejects.toThrow(/executors are in use/);
  });
});
