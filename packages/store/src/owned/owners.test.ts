import { seededEntropy, virtualClock } from '@muster/rexi/testing';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { oneServer } from '../../test/one-server.ts';
import { MemoryConnector } from '../connectors/memory.ts';
import { Store } from '../store.ts';
import { Scope } from './lifetimes.ts';
import { Owners } from './owners.ts';

describe('an owned object', () => {
  it('is removed when its owner drops it, and by nobody else', async () => {
    const { process, objects } = oneServer();
    const [here, there] = [process(), process()];
    const owned = await here.owners.put({ n: 1 });
    expect(await there.store.get(owned.key)).toEqual({ n: 1 });
    await expect(there.store.drop(owned.key)).rejects.toMatchObject({ code: 'not_owner' });
    await owned.drop();
    await owned.drop();
    expect(objects()).toBe(0);
    await expect(owned.update({ n: 2 })).rejects.toMatchObject({ code: 'not_owner', key: owned.key });
  });

  it.each([-5, 0, 1.5, Number.NaN])('cannot be held for %s ms', async (ms) => {
    const { owners } = oneServer().process();
    const refused = {
      code: 'bad_options',
      message: expect.stringContaining('ms must be a positive integer') as string,
    };
    await expect(owners.put(1, { ms })).rejects.toMatchObject(refused);
    await expect(owners.lease(ms)).rejects.toMatchObject(refused);
    await expect((await owners.lease(10)).extend(ms)).rejects.toMatchObject(refused);
    const owned = await owners.put(1);
    await expect(owned.borrow({ ms })).rejects.toMatchObject(refused);
    await owned.drop();
  });

  it("is removed at the end of its owner's block, even if the block throws", async () => {
    const { process, objects } = oneServer();
    const { owners } = process();
    const work = async (): Promise<void> => {
      await using owned = await owners.put(1);
      expect([await owned.get(), objects()]).toEqual([1, 1]);
      throw new Error('the work failed');
    };
    await expect(work()).rejects.toThrow('the work failed');
    expect(objects()).toBe(0);
  });

  it("exists as long as its owner lives, and is removed within the time limit after the owner's death", async () => {
    const { process, objects, clock } = oneServer();
    const { owners, die } = process();
    await owners.put(1, { ms: 3_000 });
    await owners.put(2, { ms: Infinity });
    await clock.pass(60_000);
    expect(objects()).toBe(2);
    die();
    await clock.pass(3_001);
    expect(objects()).toBe(1);
  });

  it('moves in one step: the sender loses it, and the receiver can drop it', async () => {
    const { process, objects, clock } = oneServer();
    const [here, there] = [process(), process()];
    const owned = await here.owners.put({ n: 1 });
    const ticket = await owned.move();
    expect(ticket.length).toBeLessThan(180);
    await expect(owned.drop()).resolves.toBeUndefined();
    expect(objects()).toBe(1);
    await expect(owned.borrow()).rejects.toMatchObject({ code: 'not_owner' });
    const taken = await there.owners.takeOver<{ n: number }>(JSON.parse(JSON.stringify(ticket)) as string);
    here.die();
    await clock.pass(120_000);
    expect(await taken.get()).toEqual({ n: 1 });
    await taken.drop();
    expect(objects()).toBe(0);
  });

  it('is removed if its ticket never arrives, and a late ticket is rejected', async () => {
    const { process, objects, clock } = oneServer();
    const [here, there] = [process(), process()];
    const ticket = await (await here.owners.put(1)).move({ ms: 500 });
    await clock.pass(501);
    expect(objects()).toBe(0);
    await expect(there.owners.takeOver(ticket)).rejects.toMatchObject({ code: 'evicted' });
    await expect(there.owners.takeOver('no ticket')).rejects.toMatchObject({ code: 'bad_key' });
  });

  it('has one owner, however often its ticket is redeemed', async () => {
    const { owners } = oneServer().process();
    const ticket = await (await owners.put('once')).move();
    const taken = await owners.takeOver(ticket);
    await expect(owners.takeOver(ticket)).rejects.toMatchObject({ code: 'not_owner' });
    await taken.drop();
  });

  it('keeps its owner if a move is given up', async () => {
    const { process, clock, objects } = oneServer();
    const { owners, store } = process();
    const given = async (call: (signal: AbortSignal) => Promise<unknown>): Promise<void> => {
      const controller = new AbortController();
      const ends = call(controller.signal);
      controller.abort();
      await expect(ends).rejects.toMatchObject({ code: 'cancelled' });
    };
    const ref = await store.put('once');
    await given((signal) => owners.own(ref, { signal }));
    await clock.pass(120_000);
    const owned = await owners.own(ref);
    await given((signal) => owned.move({ signal }));
    await clock.pass(120_000);
    const ticket = await owned.move();
    await given((signal) => owners.takeOver(ticket, { signal }));
    await (await owners.takeOver(ticket)).drop();
    expect(objects()).toBe(0);
  });

  it('has independent clones', async () => {
    const { process, objects } = oneServer();
    const { owners } = process();
    const owned = await owners.put('text');
    const clone = await owned.clone();
    await owned.drop();
    expect([await clone.get(), objects()]).toEqual(['text', 1]);
    await clone.drop();
    expect(objects()).toBe(0);
  });

  it('can be released, and then be owned by one other', async () => {
    const { process } = oneServer();
    const [here, there] = [process(), process()];
    const owned = await here.owners.put(1);
    await expect(there.owners.own(owned.key)).rejects.toMatchObject({ code: 'not_owner' });
    await owned.release();
    const again = await there.owners.own(owned.key);
    await expect(here.owners.own(owned.key)).rejects.toMatchObject({ code: 'not_owner' });
    await again.drop();
  });
});

describe('an object that was garbage-collected without being released', () => {
  it('is reported, and not removed', async () => {
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as () => void;
    const { process: started, objects } = oneServer();
    const { owners } = started();
    // Other tests of this process have left some as well.
    const told: Error[] = [];
    const hear = (warning: Error): void => void told.push(warning);
    process.on('warning', hear);
    onTestFinished(() => void process.off('warning', hear));
    let key = '';
    await (async () => {
      key = (await owners.put(1, { ms: Infinity })).key;
      await (await owners.put(2)).drop();
    })();
    const isTold = (): boolean => told.some(({ name, message }) => name === 'MusterLeak' && message.includes(key));
    await vi.waitUntil(() => (collect(), isTold()), { timeout: 10_000, interval: 10 });
    expect(objects()).toBe(1);
  });
});

describe('a borrow', () => {
  it('prevents the owner from changing, dropping or moving the object until it is given back', async () => {
    const { process } = oneServer();
    const { owners } = process();
    const owned = await owners.put({ n: 1 });
    const [one, other] = [await owned.borrow(), await owned.borrow()];
    for (const refused of [owned.drop(), owned.move(), owned.update({ n: 2 }), owned.borrowMutably()])
      await expect(refused).rejects.toMatchObject({ code: 'borrowed' });
    await expect(one.update({ n: 2 })).rejects.toMatchObject({ code: 'not_owner' });
    expect(await other.get()).toEqual({ n: 1 });
    for (const each of [one, other, one]) await each.giveBack();
    await owned.drop();
  });

  it('with write access is exclusive, and the owner sees the changes', async () => {
    const { process } = oneServer();
    const [here, there] = [process(), process()];
    const owned = await here.owners.put({ n: 1 });
    expect(await owned.get()).toEqual({ n: 1 });
    const lent = await owned.borrowMutably();
    await expect(owned.borrow()).rejects.toMatchObject({ code: 'borrowed' });
    const ticket = await lent.handOn();
    await expect(lent.update({ n: 0 })).rejects.toMatchObject({
      code: 'not_owner',
      message: expect.stringContaining('handed on'),
    });
    {
      await using taken = await there.owners.takeUp<{ n: number }>(ticket);
      await taken.update({ n: (await taken.get()).n + 1 });
    }
    expect(await owned.get()).toEqual({ n: 2 });
    await owned.update({ n: 3 });
    expect(await owned.get()).toEqual({ n: 3 });
  });

  it("lasts as long as the borrower lives, and ends within the time limit after the borrower's death", async () => {
    const { process, clock } = oneServer();
    const [here, there] = [process(), process()];
    const owned = await here.owners.put(1);
    await there.owners.takeUp(await (await owned.borrow()).handOn(), { ms: 2_000 });
    await clock.pass(30_000);
    await expect(owned.drop()).rejects.toMatchObject({ code: 'borrowed' });
    there.die();
    await clock.pass(2_001);
    await owned.drop();
  });
});

describe('a lifetime', () => {
  it('of a block ends with it: its objects are removed, it can end twice, and later objects are rejected', async () => {
    const connector = new MemoryConnector({ entropy: seededEntropy(1) });
    const store = new Store({ name: 'things', connector, clock: virtualClock() });
    let scope: Scope | undefined;
    const work = async (): Promise<void> => {
      await using own = (scope = new Scope(store));
      await own.put(1);
      own.add(await store.put(2));
      expect(own.size).toBe(2);
      throw new Error('the work failed');
    };
    await expect(work()).rejects.toThrow('the work failed');
    expect(connector.count).toBe(0);
    await scope?.close();
    await expect(scope?.put(3)).rejects.toMatchObject({ code: 'closed' });
    expect(connector.count).toBe(0);
  });

  it('of a block that ends during a put removes that object too, and reports what it could not remove', async () => {
    const connector = new MemoryConnector({ entropy: seededEntropy(1) });
    const store = new Store({ name: 'things', connector, clock: virtualClock() });
    const scope = new Scope(store);
    const late = scope.put(1);
    await scope.close();
    await expect(late).rejects.toMatchObject({ code: 'closed' });
    expect(connector.count).toBe(0);
    const other = new Scope(store);
    await other.put(2);
    connector.evict = () => Promise.reject(new Error('network'));
    await expect(other.close()).rejects.toThrow('1 objects could not be dropped');
  });

  it('of a lease ends at the server, at its time limit or on request', async () => {
    const { process, objects, clock } = oneServer();
    const [here, there] = [process(), process()];
    const lease = await here.owners.lease(1_000);
    const ref = await lease.put('text');
    await lease.add(await here.store.put('other'));
    here.die();
    await there.owners.joinLease(lease.id).extend(5_000);
    await clock.pass(4_999);
    expect(await there.store.get(ref.key)).toBe('text');
    await clock.pass(2);
    expect(objects()).toBe(0);
    await expect(lease.put(1)).rejects.toMatchObject({ code: 'evicted' });
    await using short = await there.owners.lease(60_000);
    await short.put(1);
    await short.end();
    expect(objects()).toBe(0);
  });

  it('of a name is shared by everyone who knows the name', async () => {
    const { process, objects, clock } = oneServer();
    const [here, there] = [process(), process()];
    const mine = await here.owners.named('nightly', 1_000);
    await mine.put(1);
    await clock.pass(900);
    const theirs = await there.owners.named('nightly', 1_000);
    expect(theirs.id).toBe(mine.id);
    await clock.pass(900);
    expect(objects()).toBe(1);
    await clock.pass(101);
    expect(objects()).toBe(0);
    expect((await here.owners.named('nightly', 1_000)).id).toBe(mine.id);
  });
});

describe('a future', () => {
  it('can be sent before it has a value, which all receivers then get', async () => {
    const { process, clock } = oneServer();
    const [here, there] = [process(), process()];
    const future = await here.owners.future<{ n: number }>();
    const far = there.store.ref<{ n: number }>(JSON.parse(JSON.stringify(future.ref)) as string);
    const waits = [far.get(), far.get({ timeout: 5_000 }), future.ref.get()];
    await clock.pass(1_000);
    await there.owners.futureOf<{ n: number }>(far.key).fulfil({ n: 7 });
    expect(await Promise.all(waits)).toEqual([{ n: 7 }, { n: 7 }, { n: 7 }]);
    expect(await far.get()).toEqual({ n: 7 });
    await expect(future.fulfil({ n: 8 })).rejects.toMatchObject({ code: 'settled' });
    await expect(future.reject('no')).rejects.toMatchObject({ code: 'settled' });
  });

  it('can be awaited with a timeout', async () => {
    const { process, clock } = oneServer();
    const { owners } = process();
    const future = await owners.future();
    const control = new AbortController();
    const waits = [future.ref.get({ timeout: 50 }), future.ref.get({ signal: control.signal }), future.ref.get()];
    const codes = waits.map((wait) =>
      wait.then(
        () => 'value',
        ({ code }: { code: string }) => code,
      ),
    );
    await clock.pass(50);
    control.abort();
    await clock.pass(60_000);
    expect(await Promise.all(codes)).toEqual(['timeout', 'cancelled', 'timeout']);
  });

  it('reports its rejection or cancellation to current and later callers', async () => {
    const { process } = oneServer();
    const { owners } = process();
    const [no, gone] = [await owners.future(), await owners.future()];
    const waits = [no, gone].map(({ ref }) =>
      ref.get().then(
        () => 'value',
        (error: Error) => error,
      ),
    );
    await no.reject('the source is dry');
    await gone.cancel();
    const [rejected, cancelled] = await Promise.all(waits);
    expect(rejected).toMatchObject({ code: 'rejected', message: expect.stringContaining('the source is dry') });
    expect(cancelled).toMatchObject({ code: 'evicted' });
    await expect(no.ref.get()).rejects.toMatchObject({ code: 'rejected' });
    await expect(gone.ref.get()).rejects.toMatchObject({ code: 'evicted' });
  });

  it('is rejected, like owners, by a connector that supports neither', () => {
    const connector = new MemoryConnector({ entropy: seededEntropy(1) });
    expect(() => new Owners(new Store({ name: 'things', connector }))).toThrow('an object server does');
  });
});
