import { virtualClock } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import { BatchClient, BatchError, memoryCatalog, type CatalogHandle, type Columns } from './index.ts';
import { openStorage } from './storage/open-storage.ts';

async function filled(count: number, catalog: CatalogHandle = memoryCatalog()) {
  const batches = await BatchClient.open({ catalog, storage: { kind: 'memory' } });
  await batches.put({ n: Array.from({ length: count }, (_, n) => n) });
  await batches.finish();
  const all = async (name: string) => [...((await batches.get(await batches.list([name])))[name] ?? [])];
  return { batches, all };
}

const numbers = ({ n }: Columns) => [...(n as number[])];
const quiet = { reads: ['n'], backoff: 0, onError: () => undefined };

describe('A stage', () => {
  it('stores what its function returns for every row, with as many calls at a time as it may', async () => {
    const { batches, all } = await filled(100);
    let [now, most] = [0, 0];
    let fill: () => void;
    const full = new Promise<void>((resolve) => (fill = resolve));
    const counts = await batches.stage('double', { reads: ['n'], size: 7, concurrency: 3 }, async (columns) => {
      most = Math.max(most, (now += 1));
      if (now === 3) fill();
      await full;
      await new Promise(setImmediate);
      now -= 1;
      return { double: numbers(columns).map((n) => 2 * n) };
    });
    expect([counts, most]).toEqual([{ done: 100, dropped: 0, failed: 0 }, 3]);
    expect(await all('double')).toEqual(Array.from({ length: 100 }, (_, n) => 2 * n));
  });

  it.each([1, 5])(
    'sets only the bad row aside after %i attempts, and gets it again after a retry',
    async (attempts) => {
      const { batches, all } = await filled(50);
      await batches.open({ attempts });
      const heard: number[] = [];
      const options = { ...quiet, onError: (_: unknown, rows: readonly number[]) => void heard.push(...rows) };
      const counts = await batches.stage('check', options, (columns) => {
        if (numbers(columns).includes(13)) throw new Error('unlucky');
        return { ok: numbers(columns) };
      });
      expect([counts, new Set(heard)]).toEqual([{ done: 49, dropped: 0, failed: attempts }, new Set([13])]);
      expect(await batches.setAside('check')).toEqual([{ row: 13, attempts, reason: 'unlucky' }]);
      expect(await batches.retry('check')).toBe(1);
      expect(await batches.stage('check', options, (columns) => ({ ok: numbers(columns) }))).toMatchObject({ done: 1 });
      expect(await all('ok')).toHaveLength(50);
    },
  );

  it('lets the stages behind it and beside it end when it drops rows', async () => {
    const { batches, all } = await filled(40);
    const odd = batches.stage('odd', { reads: ['n'], size: 5 }, (columns, { drop }) => {
      numbers(columns).forEach((n, at) => n % 2 === 0 && drop(at));
      return { kept: numbers(columns) };
    });
    const behind = batches.stage('behind', { reads: ['kept'] }, ({ kept }) => ({ copy: kept ?? [] }));
    const beside = batches.stage(
      'beside',
      { reads: ['n'] },
      async (columns) => (await odd, { other: numbers(columns) }),
    );
    const counts = await Promise.all([odd, behind, beside]);
    expect(counts.map(({ done, dropped }) => [done, dropped])).toEqual([[20, 20], [20, 0], [20, 0]]); // prettier-ignore
    const expected = Array.from({ length: 20 }, (_, n) => 2 * n + 1);
    expect([await all('copy'), await all('other')]).toEqual([expected, expected]);
  });

  it('waits for a row that a stage beside it has set aside, while the stage before it still has that row', async () => {
    const { batches } = await filled(2);
    await batches.open({ attempts: 1 });
    await batches.stage('beside', quiet, (_, { rows }) => void (rows.includes(1) && JSON.parse('{')));
    const first = await batches.claim(['n'], 1, { task: 'before' });
    await first?.put({ m: [0] });
    await first?.ack();
    const last = batches.stage('last', { reads: ['m'] }, () => undefined);
    await expect.poll(async () => (await batches.status()).partitions['main']?.tasks['last']?.done).toBe(1);
    await batches.stage('before', quiet, (columns) => ({ m: numbers(columns) }));
    expect(await last).toMatchObject({ done: 2 });
  });

  it.each(['n', 'm'])('writes the column %s once, also if it dies right after that', async (name) => {
    const catalog = memoryCatalog();
    let isDying = true;
    const call: CatalogHandle['call'] = (handler, args, options) =>
      isDying && JSON.stringify(args).includes('"op":"ack"')
        ? Promise.reject(new Error('killed'))
        : catalog.call(handler, args, options);
    const { batches, all } = await filled(3, { call });
    const add = (more: number) =>
      batches.stage('add', quiet, (columns) => ({ [name]: numbers(columns).map((n) => n + more) }));
    await expect(add(10)).rejects.toThrow('killed');
    isDying = false;
    await add(20);
    expect(await all(name)).toEqual([10, 11, 12]);
  });

  it('deletes the cells at once if it writes to rows that go after it', async () => {
    const storage = await openStorage({ kind: 'memory' });
    const deleted: unknown[] = [];
    const deleteMany: typeof storage.deleteMany = (blocks) => (deleted.push(...blocks), storage.deleteMany(blocks));
    const own = await BatchClient.open({ catalog: memoryCatalog(), storage: { ...storage, deleteMany } });
    await own.open({ removeAfter: ['last'] });
    await own.put({ n: [1] });
    await own.finish();
    await own.stage('last', quiet, (columns) => ({ m: numbers(columns) }));
    expect(deleted).toHaveLength(2);
  });

  it('works on rows that have failed before without others beside them', async () => {
    const { batches } = await filled(6);
    await (await batches.claim(['n'], 2, { task: 'alone' }))?.nack('it died');
    const active = new Set<number>();
    const beside: number[] = [];
    await batches.stage('alone', { ...quiet, size: 1, concurrency: 4 }, async (_, { rows: [row = 0] }) => {
      active.add(row);
      await new Promise(setImmediate);
      if (row < 2) beside.push(active.size - 1);
      active.delete(row);
    });
    expect(beside).toEqual([0, 0]);
  });

  it('ends with an error, and gives its rows back untried, if its function returns too few cells', async () => {
    const { batches } = await filled(3);
    await expect(batches.stage('short', quiet, () => ({ m: [1] }))).rejects.toThrow(
      'got 3 rows, dropped 0, and returned columns with 1 cells',
    );
    expect((await batches.claim(['n'], 3, { task: 'short' }))?.attempt(0)).toBe(1);
  });

  it.each([
    ['its signal is aborted', 'cancelled'],
    ['its client is closed', 'closed'],
    ['its partition is removed', 'gone'],
  ])('ends while it waits for rows when %s', async (_, code) => {
    const batches = await BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
    const end = new AbortController();
    const waiting = batches
      .stage('wait', { ...quiet, signal: end.signal }, () => undefined)
      .catch((error: unknown) => error);
    await expect.poll(async () => (await batches.status()).partitions['main']?.tasks['wait']).toBeDefined();
    await new Promise(setImmediate);
    if (code === 'cancelled') end.abort();
    else await (code === 'closed' ? batches.close() : batches.removePartition('main'));
    expect(await waiting).toMatchObject({ code });
  });
});

it.each(['closed', 'storage', 'unavailable', 'timeout'] as const)(
  'A stage blames no row if a client in its function fails with %s',
  async (code) => {
    const { batches } = await filled(4);
    await batches.open({ attempts: 1 });
    await expect(batches.stage('copy', quiet, () => Promise.reject(new BatchError(code)))).rejects.toMatchObject({
      code,
    });
    expect(await batches.stage('copy', quiet, () => undefined)).toEqual({ done: 4, dropped: 0, failed: 0 });
  },
);

it('A stage ends with the error of an async onError', async () => {
  const { batches } = await filled(1);
  const onError = () => Promise.reject(new Error('Stop.'));
  await expect(batches.stage('fail', { ...quiet, onError }, () => Promise.reject(new Error('Bad.')))).rejects.toThrow(
    'Stop.',
  );
});

it.each(['stage', 'stream'])(
  'With one attempt, a row that kills a %s costs none in the claims beside it',
  async (kind) => {
    const inner = memoryCatalog();
    const storage = await openStorage({ kind: 'memory' });
    const batches = await BatchClient.open({ catalog: inner, storage });
    await batches.put({ n: [0, 1, 2] });
    await batches.finish();
    await batches.open({ attempts: 1 });
    const claims: number[] = [];
    // This consumer dies when it has three claims.
    let die!: () => void;
    const dead = new Promise<void>((resolve) => (die = resolve));
    const call: CatalogHandle['call'] = async (...args) => {
      if (claims.length === 3) return new Promise(() => undefined);
      const answers = (await inner.call(...args)) as { claim?: number }[];
      for (const answer of answers) if (answer?.claim !== undefined) claims.push(answer.claim);
      if (claims.length === 3) die();
      return answers;
    };
    const doomed = await BatchClient.open({ catalog: { call }, storage });
    const never = () => new Promise<void>(() => undefined);
    if (kind === 'stage') void doomed.stage('read', { ...quiet, size: 1, concurrency: 3 }, never);
    else void doomed.stream(['n'], { task: 'read', size: 1, prefetch: 2 })[Symbol.asyncIterator]().next();
    await dead;
    await inner.call(
      'ask',
      claims.map((claim) => ({ op: 'extend', claim, lease: 1 })),
    );
    expect(await batches.stage('read', quiet, () => undefined)).toMatchObject({ done: 3 });
  },
);

it('A stage does not wait for a task that only held a row while another one wrote it', async () => {
  const { batches } = await filled(2);
  await batches.open({ attempts: 1 });
  const beside = await batches.claim(['n'], 1, { task: 'look' });
  const claim = await batches.claim(['n'], 1, { task: 'write' });
  await batches.put({ y: [0] }, { rows: claim });
  await Promise.all([claim?.ack(), beside?.ack()]);
  await (await batches.claim(['n'], 1, { task: 'write' }))?.nack('bad');
  expect(await batches.stage('read', { reads: ['y'] }, () => undefined)).toMatchObject({ done: 1 });
});

it('A stage whose lease ends after its put names only the rows that it has not finished', async () => {
  const clock = virtualClock();
  const catalog = memoryCatalog({ clock });
  const call: CatalogHandle['call'] = async (handler, args, options) => {
    const answer = await catalog.call(handler, args, options);
    if (JSON.stringify(args).includes('"acks":true')) clock.advance(60_000);
    return answer;
  };
  const { batches } = await filled(3, { call });
  const failed: number[] = [];
  const onError = (_: unknown, rows: readonly number[]) => failed.push(...rows);
  const counts = await batches.stage('odd', { reads: ['n'], onError }, (columns, part) => {
    part.drop(numbers(columns).indexOf(1));
    return { m: numbers(columns) };
  });
  expect([counts, failed]).toEqual([{ done: 2, dropped: 1, failed: 1 }, [1]]);
});
