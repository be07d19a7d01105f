import { ValueCodec } from '@muster/rexi';
import { seededEntropy, virtualClock } from '@muster/rexi/testing';
import { afterEach, describe, expect, it } from 'vitest';
import { MemoryConnector } from '../connectors/memory.ts';
import { refHook } from '../object-ref.ts';
import { CallHandler } from '../server/call-handler.ts';
import { memoryPorts } from '../../test/memory-port.ts';
import { ServerConnector } from '../server/server-connector.ts';
import { openStore, type RegisteredStore } from '../store-registry.ts';
import { Store } from '../store.ts';
import { holdTokenHook } from './arrived.ts';
import { Borrowed } from './borrowed.ts';
import { pinOf, handOver, takeBack } from './handover.ts';
import { Owned } from './owned.ts';
import { Owners } from './owners.ts';

const instance = '0000000000000001';
let store: RegisteredStore;
/** Tokens never repeat in one process. */
let seed = 0;
afterEach(() => store.close());

/** A server, a store over it that has a name, and the codec of messages between jobs. */
async function setup() {
  const clock = virtualClock();
  const callHandler = new CallHandler({ budget: 2 ** 20, whenFull: 'refuse', clock });
  const ports = memoryPorts(new Map([[instance, callHandler]]), instance);
  const config = { kind: 'server', name: 'server' };
  const connector = new ServerConnector({
    config,
    largest: 2 ** 20,
    clock,
    entropy: seededEntropy((seed += 1)),
    ports,
  });
  store = await openStore({ name: 'shared', connector, clock });
  const codec = new ValueCodec({ refs: holdTokenHook(refHook(store)) });
  const travels = <T>(value: T): T => codec.unpack(codec.pack(value)) as T;
  return { clock, codec, travels, owners: new Owners(store), objects: () => callHandler.stats().objects };
}

describe('ownership that travels in a message', () => {
  it('can be sent again for a minute if the receiver has refused the message', async () => {
    const { clock, travels, owners, objects } = await setup();
    const sent = await owners.put({ n: 1 });
    await travels(sent).refused();
    await clock.pass(59_000);
    const again = travels(sent);
    expect(await again.get()).toEqual({ n: 1 });
    await again.refused();
    await clock.pass(61_000);
    expect(objects()).toBe(0);
  });

  it('ends at the sender and starts at the receiver, whose drop removes the object', async () => {
    const { travels, owners, objects } = await setup();
    const sent = await owners.put({ n: 1 });
    const { report } = travels({ report: sent });
    expect(report).toBeInstanceOf(Owned);
    expect([report.key, await report.get()]).toEqual([sent.key, { n: 1 }]);
    await expect(sent.borrow()).rejects.toMatchObject({ code: 'not_owner', detail: 'it was sent' });
    await sent.drop();
    expect(objects()).toBe(1);
    await report.drop();
    expect(objects()).toBe(0);
  });

  it('can be forwarded at once, and lasts as long as somebody holds it', async () => {
    const { travels, owners, objects, clock } = await setup();
    const last = travels(travels(await owners.put('text', { ms: 3_000 })));
    await clock.pass(300_000);
    expect([await last.get(), objects()]).toEqual(['text', 1]);
    await last.drop();
  });

  it('ends if the message is never read: the object is removed after a minute, however long it was held', async () => {
    const { codec, owners, objects, clock } = await setup();
    codec.pack(await owners.put(1, { ms: Infinity }));
    await clock.pass(59_000);
    expect(objects()).toBe(1);
    await clock.pass(1_001);
    expect(objects()).toBe(0);
  });

  it('can be encoded again when a request is repeated', async () => {
    const { codec, owners } = await setup();
    const owned = await owners.put(1);
    expect(codec.pack(owned)).toEqual(codec.pack(owned));
  });

  it('is rejected if it has ended, if its store has no name, and if it would be stored', async () => {
    const { codec, owners } = await setup();
    const gone = await owners.put(1);
    await gone.drop();
    const why = (text: string) =>
      expect.objectContaining({ code: 'not_serializable', message: expect.stringContaining(text) as string });
    expect(() => codec.pack({ gone })).toThrow(why('is not held here any more: it was dropped'));
    const nameless = await new Owners(new Store({ name: 'x', connector: store.connector })).put(1);
    expect(() => codec.pack(nameless)).toThrow(why('openStore()'));
    await nameless.drop();
    const kept = await owners.put(1);
    await expect(store.put({ kept })).rejects.toThrow(why('cannot be sent'));
    await kept.drop();
  });

  it('reports problems at the receiver', async () => {
    const { travels, owners, clock, codec } = await setup();
    const packed = codec.pack(await owners.put(1));
    await clock.pass(60_001);
    await expect((codec.unpack(packed) as Owned<number>).update(2)).rejects.toMatchObject({ code: 'evicted' });
    const homeless = travels(await owners.put(1));
    await homeless.drop();
    const sent = codec.pack(await owners.put(1));
    await store.close();
    await expect((codec.unpack(sent) as Owned<number>).get()).rejects.toMatchObject({
      code: 'closed',
      store: 'shared',
    });
  });
});

describe('a message of an open request', () => {
  it.each([3_000, Infinity])('keeps its objects however long it waits, and no longer (%d ms)', async (ms) => {
    const { codec, owners, objects, clock } = await setup();
    const [owned, lender] = [await owners.put(1, { ms }), await owners.put(2)];
    const lent = await lender.borrow();
    const pin = pinOf(handOver(() => codec.pack([owned, lent])));
    pin?.open();
    await clock.pass(600_000);
    expect(objects()).toBe(2);
    await expect(lender.drop()).rejects.toMatchObject({ code: 'borrowed' });
    pin?.close();
    await clock.pass(60_001);
    await lender.drop();
    expect(objects()).toBe(0);
  });
});

describe('a message that never leaves', () => {
  it.each([3_000, Infinity])('gives its objects back, which are held for as long as before (%d ms)', async (ms) => {
    const { codec, owners, objects, clock } = await setup();
    const [owned, other] = [await owners.put(1, { ms }), await owners.put(2)];
    const lent = await other.borrowMutably();
    expect(() => handOver(() => codec.pack([owned, lent, owned, () => 1]))).toThrow('a function cannot be sent');
    takeBack(handOver(() => codec.pack([owned, lent])));
    await clock.pass(300_000);
    await Promise.all([owned.update(3), lent.update(4)]);
    await lent.giveBack();
    await Promise.all([owned.drop(), other.drop()]);
    expect(objects()).toBe(0);
  });

  it('does not give back an object that another message has', async () => {
    const { codec, owners } = await setup();
    const owned = await owners.put(1);
    const [unsent, sent] = [handOver(() => codec.pack(owned)), handOver(() => codec.pack(owned))];
    takeBack(unsent);
    takeBack(unsent);
    await expect(owned.update(2)).rejects.toMatchObject({ code: 'not_owner' });
    await (codec.unpack(sent) as Owned<number>).drop();
  });

  it('removes an object that its sender has dropped meanwhile', async () => {
    const { codec, owners, objects, clock } = await setup();
    const owned = await owners.put(1);
    const unsent = handOver(() => codec.pack(owned));
    await owned.drop();
    takeBack(unsent);
    await clock.pass(0);
    expect(objects()).toBe(0);
  });

  it('takes nothing from the owner if it is a stored value, or a value of a topic or future', async () => {
    const { owners } = await setup();
    const [owned, topic, future] = [await owners.put(1), await owners.topic(), await owners.future()];
    const value = { owned, wrong: () => 1 };
    for (const sending of [store.put(value), topic.send(value), future.fulfil(value), owners.put(value)])
      await expect(sending).rejects.toMatchObject({ code: 'not_serializable' });
    await owned.update(2);
    await owned.drop();
  });
});

describe('a borrow that travels in a message', () => {
  it('blocks the owner until the receiver gives it back', async () => {
    const { travels, owners } = await setup();
    const owned = await owners.put({ n: 1 });
    const { lent } = travels({ lent: await owned.borrowMutably() });
    expect(lent).toBeInstanceOf(Borrowed);
    await lent.update({ n: 2 });
    await expect(owned.drop()).rejects.toMatchObject({ code: 'borrowed' });
    await lent.giveBack();
    expect(await owned.get()).toEqual({ n: 2 });
    await owned.drop();
  });

  it('waits a minute for its receiver, however short it was lent, and then ends', async () => {
    const { codec, owners, clock } = await setup();
    const owned = await owners.put(1);
    const [late, never] = [codec.pack(await owned.borrow({ ms: 100 })), codec.pack(await owned.borrow({ ms: 100 }))];
    await clock.pass(59_000);
    await (codec.unpack(late) as Borrowed<number>).giveBack();
    await expect(owned.drop()).rejects.toMatchObject({ code: 'borrowed' });
    await clock.pass(1_001);
    await expect((codec.unpack(never) as Borrowed<number>).get()).rejects.toMatchObject({ code: 'not_owner' });
    await owned.drop();
  });
});

describe('`using`', () => {
  it('releases owned, borrowed, referenced and leased objects without waiting', async () => {
    const { owners, objects, clock } = await setup();
    const lasting = await owners.put(1);
    {
      using owned = await owners.put(2);
      using lent = await lasting.borrow();
      using ref = await store.put(3);
      using lease = await owners.lease(60_000);
      await lease.put(4);
      expect([await owned.get(), await lent.get(), await ref.get(), objects()]).toEqual([2, 1, 3, 4]);
    }
    await clock.pass(0);
    expect(objects()).toBe(1);
    await lasting.drop();
  });

  it('removes a lent object after it was given back', async () => {
    const { owners, objects, clock } = await setup();
    let lent: Borrowed<number> | undefined;
    {
      using owned = await owners.put(1, { ms: Infinity });
      lent = await owned.borrow();
    }
    await clock.pass(10);
    expect(await lent.get()).toBe(1);
    await lent.giveBack();
    expect(objects()).toBe(0);
  });

  it('drops objects before their store is closed at the end of the same block', async () => {
    const connector = new MemoryConnector({ entropy: seededEntropy(1) });
    connector.close = () => Promise.resolve(); // As others do: what is there stays.
    {
      await using own = new Store({ name: 'own', connector, clock: virtualClock() });
      using ref = await own.put(1);
      expect([await ref.get(), connector.count]).toEqual([1, 1]);
    }
    expect(connector.count).toBe(0);
  });
});
