import type { Cluster } from 'muster';
import { openStore, Owners, type ObjectRef, type Owned, type RegisteredStore, type StoreError } from '@muster/store';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
const jobs = fileURLToPath(new URL('../fixtures/jobs/owners.mjs', import.meta.url));
let store: RegisteredStore;
let owners: Owners;
let cluster: Cluster;
/** Two nodes with one shard. */
let pair: Cluster;
beforeAll(async () => {
  const connector = { kind: 'server', name: 'server', secret: lab.secret, server: `owners-${process.pid}` };
  store = await openStore({ name: 'reports', connector });
  owners = new Owners(store);
  writeFileSync(join(lab.dir, 'store.json'), JSON.stringify(store.config()));
  const addresses = (await lab.nodes(['a', 'b'], { jobs })).map(({ address }) => address);
  cluster = await lab.cluster(addresses.slice(0, 1));
  pair = await lab.cluster(addresses, { shards: [{ id: 0, nodes: ['a', 'b'] }], constants: { hedgeInit: 1 } });
  await until('both nodes are up', async () => (await pair.broadcast('ignore', {}, { partial: true })).replied === 2);
});
afterAll(async () => {
  await store.close();
  await lab.close();
});

/** Resolves when the owner can drop it again: nobody has borrowed it any more. */
const isFree = (owned: Owned<unknown>): Promise<unknown> =>
  until('nobody has borrowed it', async () => {
    const failure = await owned.drop().catch((error: StoreError) => error);
    return failure === undefined;
  });

describe('Ownership', () => {
  it('moves with the reply of the job that made the object, and goes on with the arguments of the next', async () => {
    const { report } = (await cluster.call('makeOwned', { n: 7 })) as { report: Owned<{ n: number }> };
    expect(await report.get()).toEqual({ n: 7 });
    const back = (await cluster.call('pass', { owned: report })) as Owned<{ n: number }>;
    expect(await back.get()).toEqual({ n: 7 });
    await expect(report.update({ n: 8 })).rejects.toMatchObject({ code: 'not_owner', detail: 'it was sent' });
    await back.drop();
    expect(await store.exists(back.key)).toBe(false);
  });

  it('ends with the job that was given it and has not handed it on', async () => {
    const owned = await owners.put({ n: 3 });
    expect(await cluster.call('forget', { owned })).toBe(3);
    await until('the object is gone', async () => !(await store.exists(owned.key)));
  });
});

it('An object that is still lent at the end of `await using` goes when it is given back', async () => {
  const owned = await owners.put({ n: 1 });
  const lent = await owned.borrow();
  await owned[Symbol.asyncDispose]();
  expect(await lent.get()).toEqual({ n: 1 });
  await lent.giveBack();
  await until('the object is gone', async () => !(await store.exists(owned.key)));
});

describe('An owned object that never leaves', () => {
  const wrong = (): void => undefined;
  const refusals: [string, string, (owned: unknown) => unknown][] = [
    ['beside a bad argument', 'not_serializable', (owned) => cluster.call('pass', { owned, wrong })],
    [
      'in a message that is too large',
      'not_serializable',
      (owned) => cluster.call('pass', [owned, Buffer.alloc(2 ** 28)]),
    ],
    ['in a bad message to an actor', 'not_serializable', (owned) => keeper().call('keep', { owned, wrong })],
    ['beside a bad part', 'not_serializable', (owned) => cluster.all('pass', {}, { parts: [owned, wrong] })],
    ['as a part of a bad call', 'not_serializable', (owned) => cluster.all('pass', wrong, { parts: [owned] })],
    [
      'in a call that is cancelled at once',
      'cancelled',
      (owned) => {
        const leaving = new AbortController();
        const call = cluster.call('pass', { owned }, { signal: leaving.signal });
        leaving.abort();
        return call;
      },
    ],
  ];
  const keeper = () => cluster.actor('keeper', 'one');

  it.each(refusals)('%s stays with its caller', async (_, code, send) => {
    const owned = await owners.put({ n: 1 });
    await expect(send(owned)).rejects.toMatchObject({ code });
    await owned.update({ n: 2 });
    await owned.drop();
    expect(await store.exists(owned.key)).toBe(false);
  });

  it('stays with a job whose own call is refused', async () => {
    expect(await cluster.call('callBadly', { owned: await owners.put({ n: 1 }) })).toEqual([
      'not_serializable',
      'not_serializable',
      { n: 2 },
    ]);
  });

  it('is released with a job whose result or row cannot be sent', async () => {
    const all = [await owners.put(1), await owners.put(2)];
    const ends = [cluster.call('badResult', all[0]), cluster.stream('badRow', all[1]).toArray()];
    await Promise.all(ends.map((end) => expect(end).rejects.toMatchObject({ code: 'not_serializable' })));
    for (const { key } of all) await until('the object is gone', async () => !(await store.exists(key)));
  });

  it('stays with an actor whose reply cannot be sent', async () => {
    await expect(keeper().call('replyBadly')).rejects.toMatchObject({ code: 'not_serializable' });
    expect(await keeper().call('update')).toBe('updated');
  });
});

describe('A reference to an object of a job', () => {
  it('outlives the job that has sent it through a topic, a future or a store', async () => {
    const future = await owners.future<{ ref: ObjectRef }>();
    const { topic: sent, stored } = (await cluster.call('giveAway', { future: future.ref.key })) as Record<
      string,
      string
    >;
    const rows: { ref: ObjectRef }[] = [];
    for await (const row of owners.follow<{ ref: ObjectRef }>(sent ?? '')) rows.push(row);
    rows.push(await future.ref.get(), (await store.get(stored ?? '')) as { ref: ObjectRef });
    const values = rows.map(({ ref }) => cluster.ref(ref).get());
    expect(await Promise.all(values)).toEqual(['in a topic', 'in a batch', 'in a future', 'in a store']);
  });
});

describe('An executor', () => {
  it('goes on behind a job that has opened a store: its connection is there for the next', async () => {
    await using ref = await store.put('a value');
    const places: unknown[] = [];
    for (let n = 0; n < 8; n += 1) places.push(await cluster.call('place', { key: ref.key }));
    expect(new Set(places).size).toBeLessThan(8);
  });
});

describe('A borrow that was passed to a job', () => {
  /** A job that reads what it has borrowed and then ends like that; resolves with its outcome when nobody has borrowed it any more. */
  async function ending(end: string, kill?: AbortController): Promise<unknown> {
    const owned = await owners.put({ n: 5 });
    const lent = await owned.borrow({ ms: 10_000 });
    const options = kill && { signal: kill.signal, onProgress: () => kill.abort() };
    const outcome = await cluster.call('read', { lent, end }, options).catch(({ code }: { code: string }) => code);
    await isFree(owned);
    return outcome;
  }

  it('ends with it, whether that returns, throws, dies or is killed', async () => {
    const ends = [ending('return'), ending('throw'), ending('die'), ending('spin', new AbortController())];
    expect(await Promise.all(ends)).toEqual([5, 'job_failed', 'executor_lost', 'cancelled']);
  });

  it('has ended when the caller hears the outcome, also if the job never looked at it', async () => {
    await using owned = await owners.put({ n: 0 });
    for (let n = 1; n <= 60; n += 1) {
      const [job, end] = [n % 3 === 0 ? 'ignore' : 'read', n % 2 === 0 ? 'throw' : 'return'];
      await cluster.call(job, { lent: await owned.borrow(), end }).catch(() => undefined);
      await owned.update({ n });
    }
    expect(await owned.get()).toEqual({ n: 60 });
  });

  it('ends with a stream that is left, whose process goes on', async () => {
    // On a busy machine, the usual grace may end before the job has given anything back. Then the borrow would have to expire.
    const constants = { killGrace: 20_000 };
    const patient = await lab.cluster([(await lab.node('c', { jobs, set: constants })).address], { constants });
    const owned = await owners.put({ n: 5 });
    for await (const row of patient.stream('rows', { lent: await owned.borrow({ ms: 60_000 }) })) {
      expect(row).toBe(5);
      break;
    }
    await isFree(owned);
  });
});

describe('An owned or borrowed object goes to one job at a time', () => {
  let files = 0;
  const newFile = (): string => join(lab.dir, `go-${(files += 1)}`);

  it('so no second replica is asked beside the first', async () => {
    const streams = [
      pair.stream('readRow', { held: await owners.put(1) }, { shard: 0 }),
      pair.scatter('readRow', { held: await owners.put(1) }, { race: true }),
    ];
    for (const rows of streams) expect([await rows.toArray(), rows.stats.replaced]).toEqual([[1], 0]);
  });

  /** Reads the first row, lets the first attempt end, and returns the first row with what follows. */
  async function resumed(by: string, args: object, options: object = {}): Promise<unknown[]> {
    const end = { by, file: newFile() };
    const rows = pair.scatter('resumes', { ...args, end }, options);
    const { value } = await rows.next();
    writeFileSync(end.file, '');
    return [
      value,
      await rows
        .next()
        .then((next) => next.value, String)
        .finally(() => rows.return()),
    ];
  }

  it('and to the next one if the process of the first has died', async () => {
    await using owned = await owners.put({ n: 1 });
    expect(await resumed('die', { held: await owners.put(1) })).toEqual([1, 'updated']);
    expect(await resumed('die', {}, { parts: [await owned.borrowMutably()] })).toEqual([{ n: 1 }, 'updated']);
  });

  it('but not if the first has released it, and the error says so', async () => {
    const [, error] = await resumed('throw', { held: await owners.put(1) });
    expect(error).toMatch(/the disk is broken.*owned or borrowed/);
  });

  it('and not if the first has passed it on', async () => {
    const [back, error] = await resumed('die', { held: await owners.put(1), isPassedOn: true });
    expect(error).toMatch(/owned or borrowed/);
    await using owned = back as Owned<number>;
    expect(await owned.get()).toBe(1);
  });

  it('nor if the first has passed it on to the job that asked', async () => {
    const end = { by: 'die', file: newFile() };
    const outcome = await pair.call('readsResumed', { held: await owners.put(1), end, isPassedOn: true });
    expect(outcome).toEqual([expect.stringMatching(/owned or borrowed/), 1]);
  });

  it('nor if the first has passed it on to a job of its own', async () => {
    const dying = pair.call('delegatesAndDies', { owned: await owners.put({ n: 1 }) }, { shard: 0 });
    await expect(dying).rejects.toThrow(/died.*owned or borrowed/);
  });

  it('also if the job is asked again, since it turns out to give rows', async () => {
    await using owned = await owners.put(1);
    for (const held of [await owners.put(1), await owned.borrow()])
      expect(await cluster.scatter('hidesRows', { held }).toArray()).toEqual([1]);
  });

  it.each<[string, (owned: unknown) => Promise<unknown>]>([
    ['the arguments of several parts', (owned) => pair.all('ignore', owned, { parts: [1, 2] })],
    ['a broadcast', (owned) => pair.broadcast('ignore', owned)],
    ['a quorum', (owned) => pair.quorum('ignore', owned, { shard: 0 })],
    ['two parts', (owned) => pair.all('ignore', {}, { parts: [owned, owned] })],
    ['a part and the arguments', (owned) => pair.all('ignore', owned, { parts: [owned] })],
    ['two parts of groups', (owned) => pair.reduce('ignore', {}, { parts: [owned, owned], groupLevel: 1 })],
  ])('so it is refused in %s, and stays with its caller', async (_, send) => {
    await using owned = await owners.put(1);
    await expect(send(owned)).rejects.toMatchObject({
      code: 'bad_options',
      message: expect.stringContaining('one job') as string,
    });
    await owned.update(2);
  });

  it('so a second request is refused while the first is open', async () => {
    const owned = await owners.put({ n: 1 });
    const calls = [1, 2].map(() => cluster.call('forget', { owned }).catch(({ code }: StoreError) => code));
    expect(await Promise.all(calls)).toEqual([1, 'bad_options']);
  });

  it('also in the requests of a job', async () => {
    expect(await cluster.call('lendToAll', { owned: await owners.put(1), parts: [1, 2] })).toBe('bad_options');
    expect(await cluster.call('lendTwice', { owned: await owners.put({ n: 1 }) })).toEqual([1, 'bad_options']);
  });

  it('and ends with it if it is a part, read or not', async () => {
    for (const isRead of [true, false]) {
      const [owned, given] = [await owners.put({ n: 1 }), await owners.put({ n: 1 })];
      await cluster.all('readPart', { isRead }, { parts: [await owned.borrow(), given] });
      await owned.drop();
      expect(await store.exists(given.key)).toBe(false);
    }
  });
});

describe('An owned object has one holder', () => {
  it('also if it is twice in a value, of which a job passes on one', async () => {
    const owned = await owners.put(1);
    await using back = (await cluster.call('pass', { owned, all: [owned] })) as Owned<number>;
    await back.update(2);
    expect(await back.get()).toBe(2);
  });

  it('so a second row with it fails, and the reader of the first keeps it', async () => {
    const rows = cluster.stream('repeats', await owners.put(1));
    await using owned = (await rows.next()).value as Owned<number>;
    await expect(rows.next()).rejects.toMatchObject({ code: 'not_serializable' });
    await owned.update(2);
  });

  it.each(['give', 'giveInError'])('so an actor replies with it once (%s)', async (handler) => {
    const keeper = cluster.actor('keeper', handler);
    const reply = keeper.call(handler).catch(({ cause }: Error) => (cause as { owned: unknown }).owned);
    await using owned = (await reply) as Owned<number>;
    await expect(keeper.call('give')).rejects.toMatchObject({ code: 'not_serializable' });
    await owned.update(2);
  });

  it('so what was sent cannot be sent again when it has come back', async () => {
    const owned = await owners.put({ n: 1 });
    await using back = (await cluster.call('pass', { owned })) as Owned<unknown>;
    await expect(cluster.call('forget', { owned })).rejects.toMatchObject({ code: 'not_serializable' });
    await back.update(2);
  });

  const refused = { code: 'not_serializable', message: expect.stringContaining('was sent to a job') as string };

  it.each(['return', 'throw'])('so it cannot be sent again after its job has ended (%s)', async (end) => {
    const lent = await owners.put({ n: 1 });
    await cluster.call('read', { lent, end }).catch(() => undefined);
    await expect(cluster.call('pass', { owned: lent })).rejects.toMatchObject(refused);
    const nested = cluster.call('returnsSent', { lent: await owners.put({ n: 1 }), end });
    await expect(nested).rejects.toMatchObject(refused);
  });

  it('so a job cannot yield what is on its way to another job', async () => {
    const rows = cluster.stream('yieldsSent', { owned: await owners.put({ n: 1 }) });
    await expect(rows.toArray()).rejects.toMatchObject(refused);
  });

  it.each(['unknown', 'rows', 'hidesRows'])('and can be sent again if no job has taken it (%s)', async (name) => {
    const owned = await owners.put(1);
    await expect(cluster.call(name, { owned })).rejects.toThrow(name);
    await using back = (await cluster.call('returnsRefused', { owned, name })) as Owned<number>;
    await back.update(2);
  });
});

describe('An owned result', () => {
  it("ends with the actor's message that has asked for it, and its clone stays", async () => {
    const keeper = cluster.actor('keeper', 'adopts');
    const key = (await keeper.call('adopt')) as string;
    await until('the object is gone', async () => !(await store.exists(key)));
    expect(await keeper.call('update')).toBe('updated');
  });

  it('is released if another part fails, so that the caller never gets it', async () => {
    const file = join(lab.dir, 'fail');
    let key = '';
    const onProgress = (made: unknown): void => void (key = made as string);
    const failure = cluster.all('makeOrFail', { file }, { parts: ['make', 'fail'], onProgress }).catch(String);
    await until('the first part has answered', () => cluster.requests()[0]?.rows === 1);
    writeFileSync(file, '');
    expect(await failure).toContain('the part failed');
    await until('the object is gone', async () => !(await store.exists(key)));
  });

  it('is released if it only agrees with the value of a quorum', async () => {
    const keys: string[] = [];
    const onProgress = (key: unknown): void => void keys.push(key as string);
    const { value } = await pair.quorum('makeOrFail', {}, { shard: 0, digest: 'same' as never, onProgress });
    await using report = (value as { report: Owned<number> }).report;
    const other = keys.find((key) => key !== report.key) ?? '';
    await until('the other object is gone', async () => !(await store.exists(other)));
    expect(await report.get()).toBe(1);
  });

  it("travels in a large value of result: 'auto'", async () => {
    const value = await cluster.call('wrap', { owned: await owners.put(1) }, { result: 'auto' });
    await using owned = (value as { owned: Owned<number> }).owned;
    expect(await owned.get()).toBe(1);
  });
});
