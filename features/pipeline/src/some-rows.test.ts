import { expect, it } from 'vitest';
import { BatchClient, BatchMeta, memoryCatalog, type Claim, type SomeRows } from './index.ts';

async function lab() {
  const batches = await BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
  const meta = await batches.put({ n: Array.from({ length: 12 }, (_, n) => n) });
  await (await batches.claim(['n'], 12, { task: 'done' }))?.ack();
  const claim = (await batches.claim(['n'], 12, { task: 'open' })) as Claim;
  const having = async (name: string) => BatchMeta.rows(await batches.list([name]));
  const ready = async (task: string) => BatchMeta.rows(await batches.peek(task, 12));
  const others = (rows: number[]) => BatchMeta.rows(meta).filter((row) => !rows.includes(row));
  /** Each returns the rows that it has changed. */
  const calls: Record<string, (some: never) => Promise<number[]>> = {
    clear: (some) => batches.clear(some).then(async () => others(await having('n'))),
    put: (rows) => batches.put({ m: [1, 2] }, { rows }).then(() => having('m')),
    'claim.put': (some) => claim.put({ m: [1, 2] }, { rows: some }).then(() => having('m')),
    reset: (rows) => batches.reset('done', { rows }).then(() => ready('done')),
    ack: async (some) => (await claim.ack(some), await claim.release(), others(await ready('open'))),
    nack: (some) => claim.nack('bad', some).then(() => ready('open')),
    release: (some) => claim.release(some).then(() => ready('open')),
  };
  return { batches, meta, claim, ready, call: (name: string, some: unknown) => calls[name]?.(some as never) };
}

const names = ['clear', 'put', 'claim.put', 'reset', 'ack', 'nack', 'release'];
const two = (meta: BatchMeta) => BatchMeta.concat([BatchMeta.slice(meta, 4, 5), BatchMeta.slice(meta, 7, 8)]);
const forms: ((meta: BatchMeta) => SomeRows | Pick<BatchMeta, 'partition' | 'rows'>)[] = [
  () => [4, 7],
  () => ({ partition: 'main', rows: BatchMeta.runs([4, 7]) }),
  two,
  (meta) => structuredClone(two(meta)),
  (meta) => two(meta).rows,
  (meta) => ({ partition: meta.partition, rows: two(meta).rows }),
];

it.each(names)('%s means the same rows, whether it gets their numbers, their runs or their meta', async (name) => {
  for (const form of forms) {
    const { meta, call } = await lab();
    expect(await call(name, form(meta))).toEqual([4, 7]);
  }
});

it.each(names)('%s refuses row numbers where a meta has its runs', async (name) => {
  const { batches, meta, call } = await lab();
  for (const some of [{ rows: [4, 2] }, { partition: 'main', rows: [4, 2] }, { ...meta, rows: [4, 2] }, 4])
    await expect(call(name, some)).rejects.toThrow(/row numbers/);
  expect((await batches.status()).partitions['main']).toMatchObject({
    rows: 12,
    tasks: { done: { done: 12 }, open: { claimed: 12 } },
  });
});

it('reset takes rows also in the place of its options', async () => {
  for (const form of [() => [4, 7], (meta: BatchMeta) => structuredClone(two(meta))]) {
    const { batches, meta, ready } = await lab();
    await batches.reset('done', form(meta) as never);
    expect(await ready('done')).toEqual([4, 7]);
  }
});

it('nack refuses rows in the place of its reason, and get a meta with row numbers', async () => {
  const { batches, meta, claim, ready } = await lab();
  await expect(claim.nack([4, 7] as never)).rejects.toThrow('a reason first');
  await expect(batches.get({ ...meta, rows: [4, 7] })).rejects.toThrow('row numbers');
  expect(await ready('open')).toEqual([]);
});

it.each([[undefined], [[4]]])('A claim cannot write rows after it has acknowledged %j and a reset', async (some) => {
  const { batches, claim } = await lab();
  await claim.ack(some);
  await claim.put({ answer: ['first'] }, [4]);
  await batches.reset('open', { rows: [4] });
  const next = await batches.claim(['n'], 1, { task: 'open' });
  await next?.put({ answer: ['second'] });
  await next?.ack();
  await expect(claim.put({ answer: ['stale'] }, [4])).rejects.toMatchObject({ code: 'expired' });
  expect(await batches.get(await batches.list(['answer']))).toEqual({ answer: ['second'] });
});

it.each(names)('%s tells a meta without columns that has travelled from row numbers in its shape', async (name) => {
  const { batches, call } = await lab();
  const none = await batches.list([]);
  for (const some of [
    { partition: 'main', rows: [4, 2], columns: [] },
    { ...none, rows: [4, 2] },
  ])
    await expect(call(name, some)).rejects.toThrow(/row numbers/);
  for (const form of [() => two(none), (meta: BatchMeta) => BatchMeta.select(two(meta), [])]) {
    const fresh = await lab();
    expect(await fresh.call(name, JSON.parse(JSON.stringify(form(fresh.meta))))).toEqual([4, 7]);
  }
});

it('A claim keeps the rows of a nack that was refused, but not those that it has given back', async () => {
  const { claim } = await lab();
  await claim.release([5]);
  const unclear = { partition: 'main', rows: [4, 7], columns: [] };
  await expect(claim.nack('bad', unclear)).rejects.toMatchObject({ code: 'bad_request' });
  expect(BatchMeta.rows(await claim.put({ m: [1] }, [4]))).toEqual([4]);
  await expect(claim.put({ m: [1] }, [5])).rejects.toMatchObject({ code: 'expired' });
});

it('BatchMeta.runs refuses row numbers in the shape of a meta', () => {
  expect(() => BatchMeta.runs({ partition: 'main', rows: [4, 7], columns: [] } as never)).toThrow(/row numbers/);
});
