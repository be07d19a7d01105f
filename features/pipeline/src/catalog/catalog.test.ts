import { describe, expect, it } from 'vitest';
import { Catalog } from './catalog.ts';
import { CatalogServer } from './catalog-server.ts';
import { checkWriter } from './guards.ts';
import type { OpOutcome, Change, ResultOf } from './ops.ts';
import { restoreInto, snapshotOf } from './snapshot.ts';

const form = { name: 'text', type: 'string', width: 0 };
const begin = { op: 'begin', partition: 'p', count: 3, columns: [form], blocks: 1, bytes: 10, lease: 1_000 } as const;
const claim = { op: 'claim', partition: 'p', task: 't', columns: ['text'], count: 10, lease: 1_000 } as const;
const facts = [{ columns: ['text'], start: 0, count: 3, bytes: 10 }];

/** A catalog under virtual time. */
function lab() {
  const catalog = new Catalog();
  const time = { now: 0 };
  const run = <O extends Change>(op: O): ResultOf<O> =>
    catalog.apply({ at: time.now, ops: [op] })[0] as OpOutcome<O> as ResultOf<O>;
  const put = (): number => {
    const { put } = run(begin) as { put: number };
    run({ op: 'publish', put, blocks: facts });
    return put;
  };
  const server = new CatalogServer({ catalog, now: () => time.now });
  return { catalog, time, run, put, server, record: catalog.apply.bind(catalog) };
}

describe('A claim', () => {
  it('whose consumer died returns its rows with the next attempt, and refuses a late ack', () => {
    const { run, put, time } = lab();
    put();
    expect(run(claim)).toMatchObject({ claim: 2, rows: [0, 3], attempts: [] });
    time.now = 999;
    expect(run(claim)).toBe('empty');
    time.now = 1_000;
    expect(run(claim)).toMatchObject({
      claim: 3,
      rows: [0, 3],
      attempts: [
        [0, 2],
        [1, 2],
        [2, 2],
      ],
    });
    expect(run({ op: 'ack', claim: 2 })).toMatchObject({ refused: 'expired' });
    expect(run({ op: 'extend', claim: 3, lease: 5_000 })).toBeNull();
    time.now = 5_000;
    expect(run({ op: 'ack', claim: 3 })).toEqual({ blocks: [] });
    expect(run({ op: 'ack', claim: 3 })).toEqual({ blocks: [] }); // The answer was lost.
  });

  it('refuses a late ack or write also when later failures have replaced its own', () => {
    const { catalog, run, put, time } = lab();
    put();
    run(claim);
    time.now = 1_000;
    const [given, open] = [run(begin), run(begin)] as [{ put: number }, { put: number }];
    while (catalog.failed.size < 100_000) catalog.failed.add(catalog.nextId++);
    run({ op: 'abandon', put: given.put });
    expect(run({ op: 'ack', claim: 2 })).toMatchObject({ refused: 'expired' });
    const write = { op: 'publish', put: open.put, blocks: facts, lentBy: 2 } as const;
    expect(() => checkWriter(catalog, write, time.now)).toThrow('claim 2');
  });

  it('lasts as long as its newest extension, whether that is later or earlier', () => {
    const { run, put, time } = lab();
    put();
    const { claim: id } = run(claim) as { claim: number };
    run({ op: 'extend', claim: id, lease: 10_000 });
    time.now = 9_999;
    expect(run(claim)).toBe('empty');
    run({ op: 'extend', claim: id, lease: 10_000 });
    run({ op: 'extend', claim: id, lease: 100 });
    time.now = 10_099;
    expect(run(claim)).toMatchObject({ rows: [0, 3] });
  });

  it('says for how long rows were ready, also after a restart', () => {
    const { catalog, run, put, time } = lab();
    run({ op: 'task', partition: 'p', task: 't', columns: ['text'] });
    put();
    time.now = 900;
    run(claim);
    run({ op: 'ack', claim: 2 });
    time.now = 50_000;
    put();
    time.now = 50_300;
    const later = new Catalog();
    restoreInto(later, structuredClone(snapshotOf(catalog)));
    later.apply({ at: time.now, ops: [] });
    for (const each of [catalog, later]) {
      each.apply({ at: time.now, ops: [] });
      expect(each.ask({ op: 'status' })).toMatchObject({ partitions: { p: { tasks: { t: { lag: 300 } } } } });
    }
  });

  it('sets rows aside that fail again and again, until they are reset', () => {
    const { catalog, run, put } = lab();
    run({ op: 'open', partition: 'p', options: { attempts: 2 } });
    put();
    for (const reason of ['bad', 'worse']) {
      const { claim: id } = run(claim) as { claim: number };
      run({ op: 'nack', claim: id, rows: [1, 1], reason });
      run({ op: 'nack', claim: id, rows: [0, 1, 2, 1] });
      if (reason === 'bad') run({ op: 'ack', claim: (run({ ...claim, count: 1 }) as { claim: number }).claim });
    }
    const aside = [
      { row: 1, attempts: 2, reason: 'worse' },
      { row: 2, attempts: 2 },
    ];
    expect(catalog.ask({ op: 'status' })).toMatchObject({
      partitions: { p: { tasks: { t: { ready: 0, claimed: 0, done: 1, setAside: aside } } } },
    });
    run({ op: 'reset', partition: 'p', task: 't', rows: [1, 1] });
    expect(run(claim)).toMatchObject({ rows: [1, 1], attempts: [] });
  });
});

describe('A step', () => {
  it('has the same rows for every rank, also after the catalog was restarted', () => {
    const { catalog, run, put } = lab();
    put();
    const step = { partition: 'p', task: 't', step: '7' };
    run({ op: 'task', partition: 'p', task: 't', columns: ['text'] });
    const { version } = catalog.ask({ op: 'draw', ...step, count: 10, rank: 0 }) as { version: number };
    const take = { op: 'take', ...step, version, shares: [[1, 2]], ranks: 4, rank: 0, lease: 1_000 } as const;
    const { claim: id } = run(take) as { claim: number };
    expect(run(take)).toBe('changed');
    const later = new Catalog();
    restoreInto(later, structuredClone(snapshotOf(catalog)));
    expect(later.ask({ op: 'draw', ...step, count: 10, rank: 3 })).toMatchObject({ claim: id, rows: [1, 2] });
  });
});

describe('A put', () => {
  it('that took too long is refused also when later failures have replaced its own, and after a restart', () => {
    const { catalog, run, time } = lab();
    const { put } = run(begin) as { put: number };
    time.now = 1_000;
    run(begin);
    while (catalog.failed.size < 100_000) catalog.failed.add(catalog.nextId++);
    run({ op: 'abandon', put: put + 1 });
    const later = new Catalog();
    restoreInto(later, structuredClone(snapshotOf(catalog)));
    for (const one of [catalog, later])
      expect(one.apply({ at: 1_000, ops: [{ op: 'publish', put, blocks: facts }] })).toMatchObject([
        { refused: 'expired' },
      ]);
  });

  it('that took too long is refused, and its blocks are deleted when its writer must have stopped', () => {
    const { catalog, run, time } = lab();
    const { put } = run(begin) as { put: number };
    time.now = 1_000;
    expect(run({ op: 'publish', put, blocks: facts })).toMatchObject({ refused: 'expired' });
    expect(run({ op: 'sweep', count: 10, lease: 100 })).toEqual({ blocks: [] });
    time.now = 2_000;
    expect(run({ op: 'sweep', count: 10, lease: 100 })).toEqual({ blocks: [1, 1] });
    expect(run({ op: 'sweep', count: 10, lease: 100 })).toEqual({ blocks: [] });
    time.now = 2_100; // Whoever was to delete it has died.
    expect(run({ op: 'sweep', count: 10, lease: 100 })).toEqual({ blocks: [1, 1] });
    run({ op: 'swept', blocks: [1, 1] });
    expect(catalog.ask({ op: 'status' })).toMatchObject({
      puts: 0,
      garbage: 0,
      partitions: { p: { rows: 0, bytes: 0 } },
    });
  });

  it('is visible once, however often its publication is repeated', () => {
    const { catalog, run } = lab();
    const { put } = run(begin) as { put: number };
    for (let n = 0; n < 3; n += 1) expect(run({ op: 'publish', put, blocks: facts })).toBeNull();
    expect(catalog.ask({ op: 'status' })).toMatchObject({ partitions: { p: { rows: 3, bytes: 10 } } });
  });
});

describe('CatalogServer', () => {
  it('keeps answering while a claim waits for more rows than there are, and wakes it with the last one', async () => {
    const { put, run, server, record } = lab();
    put();
    const { signal } = new AbortController();
    const waiting = server.wait({ ...claim, least: 8 }, record, signal);
    let isOver = false;
    void waiting.then(() => (isOver = true));
    for (let n = 0; n < 100; n += 1) expect(server.ask([{ op: 'status' }], record)).toHaveLength(1);
    const publish = (): void => {
      const { put } = run(begin) as { put: number };
      server.ask([{ op: 'publish', put, blocks: facts }], record);
    };
    publish();
    await Promise.resolve();
    expect([isOver, server.waiting]).toEqual([false, 1]);
    publish();
    expect(await waiting).toMatchObject({ rows: [0, 9] });
    expect(server.waiting).toBe(0);
  });

  it('lets nothing overtake a put that waits for room', async () => {
    const { put, server, record } = lab();
    server.ask([{ op: 'open', partition: 'p', options: { rows: 4 } }], record);
    put();
    const { signal } = new AbortController();
    const order: string[] = [];
    const large = server.wait(begin, record, signal).then(() => order.push('large'));
    const small = server.wait({ ...begin, count: 1 }, record, signal).then(() => order.push('small'));
    await Promise.resolve();
    expect(order).toEqual([]);
    server.ask([{ op: 'clear', partition: 'p' }], record);
    await Promise.all([large, small]);
    expect(order).toEqual(['large', 'small']);
  });

  it('tells how long rows have waited for a stage, also while nothing changes', () => {
    const { put, run, server, record, time } = lab();
    put();
    const { claim: id } = run({ ...claim, count: 1 }) as { claim: number };
    run({ op: 'ack', claim: id });
    time.now = 60_000;
    const tasks = { t: { ready: 2, done: 1, lag: 60_000 } };
    expect(server.ask([{ op: 'status' }], record)).toMatchObject([{ partitions: { p: { tasks } } }]);
  });

  it('has room for a put that has reserved it, whoever waits, until the reservation ends', async () => {
    const { server, record, time, catalog } = lab();
    const reserve = { op: 'reserve', partition: 'p', count: 3, bytes: 0, lease: 1_000 } as const;
    server.ask([{ op: 'open', partition: 'p', options: { rows: 6 } }], record);
    const [one, other] = server.ask([reserve, reserve], record) as { room: number }[];
    const { signal } = new AbortController();
    const waiting = [server.wait(reserve, record, signal), server.wait({ ...begin, count: 2 }, record, signal)];
    expect(server.waiting).toBe(2);
    const [large, begun] = server.ask(
      [
        { ...begin, count: 4, room: one?.room },
        { ...begin, room: one?.room },
      ],
      record,
    );
    expect(large).toBe('full');
    expect(begun).toMatchObject({ rows: [0, 3] });
    const later = new Catalog();
    restoreInto(later, structuredClone(snapshotOf(catalog)));
    expect(later.apply({ at: 0, ops: [{ ...begin, room: other?.room }] })).toMatchObject([{ rows: [3, 3] }]);
    server.ask([{ op: 'leave', room: other?.room }], record);
    expect(await waiting[0]).toMatchObject({ room: 4 });
    time.now = 1_000;
    server.tick(record);
    expect(await waiting[1]).toMatchObject({ rows: [3, 2] });
  });

  it.each(['task', 'partition'])('refuses a %s named __proto__, with which its status could not travel', (field) => {
    const { server, record } = lab();
    expect(server.ask([{ ...claim, [field]: '__proto__' }], record)).toMatchObject([{ refused: 'bad_request' }]);
  });

  it('refuses calls that would spoil the catalog', () => {
    const { server, record } = lab();
    const wrong = [{ ...claim, count: -1 }, { op: 'ack', claim: 1, rows: [1, 0] }, { op: 'constructor' }, null];
    for (const answer of server.ask(wrong, record)) expect(answer).toMatchObject({ refused: 'bad_request' });
  });
});
