import type { Cluster } from '@muster/coordinator';
import { openStore, Owners, type ObjectRef, type Owned, type RegisteredStore, type StoreError } from '@muster/store';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab();
const jobs = fileURLToPath(new URL('../fixtures/jobs/owners.mjs', import.meta.url));
let store: RegisteredStore;
let owners: Owners;
let cluster: Cluster;
beforeAll(async () => {
  const connector = { kind: 'server', name: 'server', secret: lab.secret, server: `owners-${process.pid}` };
  store = await openStore({ name: 'reports', connector });
  owners = new Owners(store);
  writeFileSync(join(lab.dir, 'store.json'), JSON.stringify(store.config()));
  const [node] = await lab.nodes(['a'], { jobs });
  cluster = await lab.cluster([node?.address ?? '']);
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
    ['in a message that is too large', 'not_serializable', (owned) => cluster.call('pass', [owned, 'é'.repeat(9e6)])],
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
    const owned = await owners.put({ n: 5 });
    for await (const row of cluster.stream('rows', { lent: await owned.borrow({ ms: 60_000 }) })) {
      expect(row).toBe(5);
      break;
    }
    await isFree(owned);
  });
});
