import { expect, it, vi } from 'vitest';
import { BatchClient, groupsOf, memoryCatalog, type Sampler } from '../index.ts';

async function filled(x: unknown[]) {
  const inner = memoryCatalog();
  let waits = 0;
  const call: typeof inner.call = (...args) => ((waits += Number(args[0] === 'wait')), inner.call(...args));
  const batches = await BatchClient.open({ catalog: { call }, storage: { kind: 'memory' } });
  await batches.put({ x });
  /** The rows of each claim until the end, or of the first 20. */
  const drain = async (sampler: Sampler): Promise<number[][]> => {
    const claims: number[][] = [];
    while (claims.length < 20) {
      const claim = await batches.claim(['x'], 1, { task: 'read', sampler });
      if (claim === undefined) break;
      claims.push([...claim]);
      await claim.ack();
    }
    return claims;
  };
  return { batches, drain, waiting: () => vi.waitUntil(() => waits > 0, { interval: 1, timeout: 10_000 }) };
}

it.each([false, true])('A sampler that leaves rows out ends; it counts its choices: %s', async (counts) => {
  const { batches, drain } = await filled([0, 1, 2, 3]);
  await batches.finish();
  const odd: Sampler<number> = {
    choose: ({ rows }, { state = 0 }) => ({
      shares: [[...rows.keys()].filter((at) => (rows[at] as number) % 2 === 1).slice(0, 1)],
      state: counts ? state + 1 : 0,
    }),
  };
  expect(await drain(odd)).toEqual([[1], [3]]);
});

it('A sampler goes on with its state after a reset, and begins anew when that gives nothing', async () => {
  const { batches, drain } = await filled([0, 1, 2]);
  await batches.finish();
  const cursor: Sampler<number> = {
    choose: ({ rows }, { state = 0 }) =>
      state < 2 && rows.includes(state) ? { shares: [[rows.indexOf(state)]], state: state + 1 } : undefined,
  };
  await (await batches.claim(['x'], 1, { task: 'read', sampler: cursor }))?.ack();
  await batches.reset('read');
  expect(await drain(cursor)).toEqual([[1], [0]]);
  await batches.reset('read');
  expect([await drain(cursor), await drain(cursor)]).toEqual([[[1], [0]], []]);
});

it.each([
  ['replaced', (batches: BatchClient) => batches.put({ x: [true] }, { rows: [0] }), 0],
  ['removed', (batches: BatchClient) => batches.clear([0]), 1],
])('A sampler that waits chooses again when a row is %s', async (_, change, row) => {
  const { batches, waiting } = await filled([false, true]);
  const sampler: Sampler = {
    columns: ['x'],
    choose: ({ columns }) => (columns['x']?.[0] === true ? { shares: [[0]] } : undefined),
  };
  const claim = batches.claim(['x'], 1, { task: 'read', sampler });
  await waiting();
  await change(batches);
  expect([...((await claim) ?? [])]).toEqual([row]);
});

it('groupsOf takes several groups of one value if there are too few others', async () => {
  const { batches } = await filled('aaaabbbbbcc'.split(''));
  const claim = await batches.claim(['x'], 8, { task: 'read', sampler: groupsOf('x', 2), timeout: 0 });
  expect(await claim?.get()).toEqual({ x: 'aabbccaa'.split('') });
});

it.each([[{ shares: [0] }], [{ shares: [[0], [1]] }], [Promise.resolve()]])(
  'The choice %j is refused, and claims nothing',
  async (choice) => {
    const { batches, drain } = await filled([0, 1]);
    await expect(drain({ choose: () => choice as never })).rejects.toMatchObject({ code: 'bad_request' });
    expect((await batches.peek('read', 9)).rows).toEqual([0, 2]);
  },
);
