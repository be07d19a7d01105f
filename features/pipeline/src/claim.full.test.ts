import { virtualClock } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import { balanced, BatchClient, BatchMeta, groupsOf, memoryCatalog, type BatchPart, type Claim } from './index.ts';

async function lab(columns: Record<string, unknown[] | Int32Array>) {
  const clock = virtualClock();
  const batches = await BatchClient.open({ catalog: memoryCatalog({ clock }), storage: { kind: 'memory' } });
  const meta = await batches.put(columns);
  const claim = async (count: number, options = {}) =>
    (await batches.claim(Object.keys(columns), count, { task: 'work', ...options })) as Claim;
  return { clock, batches, meta, claim };
}

async function numbersOf(parts: AsyncIterable<BatchPart>): Promise<unknown[]> {
  const seen: unknown[] = [];
  for await (const { columns } of parts) seen.push(...columns['n']!);
  return seen;
}

describe('The put of a claim', () => {
  it('is refused after its lease, whether or not another consumer has the rows', async () => {
    const { clock, batches, claim } = await lab({ n: [1] });
    const slow = await claim(1, { lease: 100 });
    await clock.pass(100);
    await expect(slow.put({ answer: ['late'] })).rejects.toMatchObject({ code: 'expired' });
    const quick = await claim(1);
    await quick.put({ answer: ['in time'] });
    await quick.ack();
    await expect(slow.put({ answer: ['late'] })).rejects.toMatchObject({ code: 'expired' });
    expect(await batches.get(await batches.list(['answer']))).toEqual({ answer: ['in time'] });
    expect(await batches.status()).toMatchObject({ puts: 0, garbage: 0 });
  });

  it.each<[string, (claim: Claim) => Parameters<Claim['put']>[1]]>([
    ['row numbers', () => [3, 1]],
    ['the option rows', () => ({ rows: [3, 1] })],
    ['a part of its meta', ({ meta }) => BatchMeta.slice(BatchMeta.reorder(meta, [3, 1, 0, 2]), 0, 2)],
  ])('writes exactly the rows that it gets as %s', async (_, some) => {
    const { batches, claim } = await lab({ n: [0, 1, 2, 3] });
    const all = await claim(4);
    await all.put({ label: ['three', 'one'] }, some(all));
    expect(await batches.get(await batches.list(['n', 'label']))).toEqual({ n: [1, 3], label: ['one', 'three'] });
  });

  it('is refused for rows of others, and for rows that it has given back', async () => {
    const { claim } = await lab({ n: [0, 1, 2] });
    const two = await claim(2);
    await two.nack('bad', [0]);
    await expect(two.put({ label: ['x'] }, [2])).rejects.toThrow('does not have row 2');
    await expect(two.put({ label: ['x', 'y'] })).rejects.toThrow('has given row 0 back');
    await two.put({ label: ['y'] }, [1]);
  });

  it.each([[[0, 1]], [[0]]])('is refused when another rank has given the shared rows %j back', async (rows) => {
    const { batches, claim } = await lab({ n: [0, 1] });
    const ofRank = (rank: number) => claim(2, { step: 1, ranks: 2, rank });
    const [slow, failing] = [await ofRank(0), await ofRank(1)];
    await failing.nack('bad', rows);
    const next = await claim(1);
    await next.put({ answer: ['in time'] });
    await next.ack();
    await expect(slow.put({ answer: ['late', 'late'] })).rejects.toMatchObject({ code: 'expired' });
    expect(await batches.get(await batches.list(['answer']))).toEqual({ answer: ['in time'] });
  });

  it('is accepted from a rank that repeats a step which all have acknowledged', async () => {
    const { batches, claim } = await lab({ n: [0] });
    const ofRank = (rank: number) => claim(1, { step: 1, ranks: 2, rank });
    for (const rank of [0, 1]) await (await ofRank(rank)).ack();
    await (await ofRank(0)).put({ answer: ['again'] });
    expect(await batches.get(await batches.list(['answer']))).toEqual({ answer: ['again'] });
  });
});

it('A reader may change what it gets, also binaries', async () => {
  const cell = () => ({ list: ['question'], bytes: Buffer.alloc(100_000, 1) });
  const { batches, meta } = await lab({ n: [cell()] });
  for (let read = 0; read < 3; read += 1) {
    const [found] = (await batches.get(meta))['n'] as ReturnType<typeof cell>[];
    expect([found!.list, found!.bytes.equals(cell().bytes)]).toEqual([['question'], true]);
    found!.list.push('half an answer');
    found!.bytes.fill(0);
  }
  await batches.clear(meta);
  await expect(batches.get(meta)).rejects.toMatchObject({ code: 'gone' });
});

it('A token stores its rows again when clear has removed the last of them', async () => {
  const { batches } = await lab({ n: [0] });
  const load = (page: number) => batches.put({ n: [page, page] }, { token: `page ${page}` });
  const [one, two] = [await load(1), await load(2)];
  await batches.clear(one);
  await batches.clear(BatchMeta.slice(two, 0, 1));
  for (const page of [1, 2]) await load(page);
  expect(await batches.get(await batches.list())).toEqual({ n: [0, 2, 1, 1] });
  await batches.clear();
  for (const page of [1, 2, 2]) await load(page);
  expect(await batches.get(await batches.list())).toEqual({ n: [1, 1, 2, 2] });
});

describe('In a finished partition', () => {
  it('a sampler gives every whole group, and status counts the rows of the others', async () => {
    const { batches } = await lab({ n: [9, 1, 1, 2, 2, 3, 3, 8, 4, 4, 7, 5, 5] });
    await batches.finish();
    const options = { task: 'work', sampler: groupsOf('n', 2) };
    await expect(batches.claim(['n'], 1, options)).rejects.toThrow('a group has 2 rows');
    expect(await numbersOf(batches.stream(['n'], { ...options, size: 8 }))).toEqual([1, 1, 2, 2, 3, 3, 4, 4, 5, 5]);
    expect((await batches.status()).partitions['main']?.tasks['work']).toMatchObject({ ready: 3, done: 10 });
  });

  it('a sampler finds groups whose rows are far apart', async () => {
    const { batches } = await lab({ n: Int32Array.from({ length: 24_000 }, (_, n) => n % 12_000) });
    await batches.finish();
    const stream = batches.stream(['n'], { task: 'work', size: 7_000, sampler: groupsOf('n', 2) });
    expect(await numbersOf(stream)).toHaveLength(24_000);
  });

  it('ranks share the last rows, even if one of them gets none', async () => {
    const { batches, claim } = await lab({ n: [1, 2, 3, 4, 5] });
    await batches.finish();
    const counts: (number | undefined)[] = [];
    for (const step of [0, 1, 2])
      for (const rank of [0, 1]) {
        const share: Claim | undefined = await claim(4, { step, rank, ranks: 2, sampler: balanced({ by: 'n' }) });
        counts.push(share && (await share.get())['n']?.length);
        await share?.ack();
      }
    expect(counts).toEqual([2, 2, 1, 0, undefined, undefined]);
  });
});

it('A claim with a sampler knows which attempt it is', async () => {
  const { claim } = await lab({ n: [1, 1] });
  const options = { sampler: groupsOf('n', 2) };
  await (await claim(2, options)).nack();
  expect((await claim(2, options)).attempt(0)).toBe(2);
});

describe('A stream', () => {
  it('gives a part without nulls as a typed array, also if another part of its claim has one', async () => {
    const { batches } = await lab({ n: Int32Array.of(1, 2) });
    await batches.put({ n: [3, null] });
    await batches.finish();
    const parts: unknown[] = [];
    for await (const { columns } of batches.stream(['n'], { task: 'work', size: 2, claimed: 4 }))
      parts.push(columns['n']);
    expect(parts).toEqual([Int32Array.of(1, 2), [3, null]]);
  });

  it('does not give the finished parts of a claim again', async () => {
    const { batches } = await lab({ n: [0, 1, 2, 3, 4, 5, 6, 7] });
    await batches.finish();
    const stream = () => batches.stream(['n'], { task: 'work', backoff: 0, size: 2, claimed: 8 });
    for await (const { columns } of stream()) if (columns['n']?.[0] === 6) break;
    expect(await numbersOf(stream())).toEqual([6, 7]);
  });

  it('replays the rows that are left', async () => {
    const { batches, meta } = await lab({ n: [0, 1, 2, 3, 4] });
    await batches.finish();
    const stream = batches.stream(['n'], { task: 'work', size: 2 });
    await numbersOf(stream);
    await batches.clear(BatchMeta.slice(meta, 0, 3));
    expect(await numbersOf(stream.replay())).toEqual([3, 4]);
  });

  it('refuses a step, whose rows it would get for ever', async () => {
    const { batches } = await lab({ n: [0] });
    expect(() => batches.stream(['n'], { task: 'work', step: 0 })).toThrow('use claim for each step');
  });
});

it('A caller who waits for room in one partition holds up nobody in another', async () => {
  const { batches } = await lab({ n: [0] });
  await batches.open({ rows: 1 });
  await batches.open({ rows: 9 }, 'other');
  const leave = new AbortController();
  const waiting = batches.reserve(1, { signal: leave.signal }).catch(({ code }) => code);
  await batches.status();
  await batches.status();
  await (await batches.reserve(1, { partition: 'other', timeout: 0 })).release();
  leave.abort();
  expect(await waiting).toBe('cancelled');
});

it.each([0, 1, 2])('A stream whose signal is aborted after %i parts hands out no further one', async (count) => {
  const { batches } = await lab({ n: [0, 1, 2, 3] });
  await batches.finish();
  const leave = new AbortController();
  if (count === 0) leave.abort();
  const parts: unknown[] = [];
  const loop = async (): Promise<void> => {
    for await (const part of batches.stream(['n'], { task: 'read', size: 1, claimed: 2, signal: leave.signal }))
      if (parts.push(part) === count) leave.abort();
  };
  await expect(loop()).rejects.toMatchObject({ code: 'cancelled' });
  expect(parts).toHaveLength(count);
  const rest = await batches.claim(['n'], 4, { task: 'read' });
  expect([...(rest ?? [])]).toEqual([0, 1, 2, 3].slice(count));
  expect(rest?.attempt(count)).toBe(1);
});

it('One sweep deletes all replaced cells, however many there are', async () => {
  const { batches, meta } = await lab({ n: [0] });
  for (let n = 1; n <= 1_100; n += 1) await batches.put({ n: [n] }, { rows: meta });
  expect(await batches.sweep()).toBe(1_100);
});

it.each(['fails', 'dies'])('A consumer that %s of one row costs that row, and no other', async (end) => {
  const { clock, batches, claim } = await lab({ n: Array.from({ length: 20 }, (_, n) => n) });
  await batches.finish();
  for (let some = await claim(20); some !== undefined; some = await claim(20))
    if (![...some].includes(7)) await some.ack();
    else await (end === 'fails' ? some.nack() : clock.pass(60_000));
  const { done, setAside } = (await batches.status()).partitions['main']?.tasks['work'] ?? {};
  expect([done, setAside]).toMatchObject([19, [{ row: 7, attempts: 5 }]]);
});

it.each<[string, unknown[], unknown[]]>([
  ['texts', ['a', 'b'], [null, 'c']],
  ['vectors', [Float32Array.of(1), Float32Array.of(2)], [Float32Array.of(3, 4), null]],
])('A column of %s takes nulls, before and after parts without any', async (_, whole, holed) => {
  for (const parts of [
    [whole, holed, [null], whole],
    [[null], whole, holed],
  ]) {
    const { batches } = await lab({ n: parts[0]! });
    for (const n of parts.slice(1)) expect(await batches.get(await batches.put({ n }))).toEqual({ n });
    expect(await batches.get(await batches.list())).toEqual({ n: parts.flat() });
  }
  await expect((await lab({ n: whole })).batches.put({ n: [1, null] })).rejects.toMatchObject({ code: 'schema' });
});
