import { lazy, resolve } from './lazy/lazy.ts';
import { describe, expect, it } from 'vitest';
import type { RefHook } from '@muster/rexi';
import { seededEntropy, virtualClock } from '@muster/rexi/testing';
import type { ByteStore, CallOptions } from './connector.ts';
import { MemoryConnector } from './connectors/memory.ts';
import { latencyBounds } from './metrics.ts';
import type { ObjectRef } from './object-ref.ts';
import { Store } from './store.ts';
import type { StoreCodec } from './serial/store-codec.ts';

/** JSON, with references as the hook says. */
function jsonCodec(refs: RefHook): StoreCodec {
  const swap = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null) return value;
    const key = refs.encode(value);
    if (key !== undefined) return { $ref: key };
    return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, swap(each)]));
  };
  return {
    encode: (value) => Buffer.from(JSON.stringify({ value: swap(value) })),
    decode: (bytes) => {
      const back = (_: string, value: { $ref?: string } | null): unknown =>
        typeof value?.$ref === 'string' ? refs.decode(value.$ref) : value;
      return (JSON.parse(Buffer.from(bytes).toString(), back) as { value: unknown }).value;
    },
  };
}

/** Counts gets, and holds them back while a test says so. */
class Watched extends MemoryConnector {
  gets = 0;
  hold: Promise<void> | undefined;
  failure: Error | undefined;
  override async get(key: string, options: CallOptions = {}): Promise<Uint8Array | undefined> {
    this.gets += 1;
    await this.hold;
    if (this.failure) throw this.failure;
    return super.get(key, options);
  }
}

function setup(options: { cacheBytes?: number; connector?: ByteStore } = {}) {
  const clock = virtualClock();
  const connector = new Watched({ entropy: seededEntropy(1) });
  const store = new Store({ name: 'things', connector, codec: jsonCodec, clock, ...options });
  return { clock, connector, store };
}

function gate(): { opened: Promise<void>; open: () => void } {
  let open = (): void => {};
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { opened, open };
}

describe('a Store', () => {
  it('returns the values that were put, including null', async () => {
    const { store } = setup();
    const ref = await store.put({ city: 'Kiel' });
    expect(ref.size).toBeGreaterThan(0);
    expect(await ref.get()).toEqual({ city: 'Kiel' });
    expect(await (await store.put(null)).get()).toBeNull();
  });

  it('stores references inside values as keys, and returns them bound', async () => {
    const { store } = setup();
    const inner = await store.put('inside');
    const outer = await store.put({ inner });
    expect(outer.size).toBeLessThan(150);
    const { inner: found } = await outer.get();
    expect(await found.get()).toBe('inside');
  });

  it('fetches once, and then uses its cache', async () => {
    const { store, connector } = setup();
    const ref = await store.put([1, 2, 3]);
    await ref.get();
    await ref.get();
    expect(connector.gets).toBe(1);
  });

  it('fetches each time with a cache of 0 bytes', async () => {
    const { store, connector } = setup({ cacheBytes: 0 });
    const ref = await store.put([1, 2, 3]);
    await ref.get();
    await ref.get();
    expect(connector.gets).toBe(2);
  });

  it('returns a separate value to each caller, so that changes affect nobody else', async () => {
    const { store } = setup();
    const ref = await store.put({ list: { first: 1 } });
    const mine = await ref.get();
    mine.list.first = 99;
    expect(await ref.get()).toEqual({ list: { first: 1 } });
  });

  it('fetches once for overlapping gets, and returns a separate value to each', async () => {
    const { store, connector } = setup();
    const ref = await store.put({ n: 1 });
    const { opened, open } = gate();
    connector.hold = opened;
    const both = Promise.all([ref.get(), store.ref<{ n: number }>(ref.key).get()]);
    open();
    const [one, other] = await both;
    expect(connector.gets).toBe(1);
    expect(one).toEqual(other);
    expect(one).not.toBe(other);
  });

  it('tries again after a failed get', async () => {
    const { store, connector } = setup();
    const ref = await store.put('there');
    connector.failure = new Error('network');
    await expect(ref.get()).rejects.toThrow('network');
    connector.failure = undefined;
    expect(await ref.get()).toBe('there');
  });

  it('does not repeat the work of a prefetch, whether it is running or done', async () => {
    const { store, connector, clock } = setup();
    const ref = await store.put('there');
    ref.prefetch();
    expect(await ref.get()).toBe('there');
    const other = await store.put('here');
    other.prefetch();
    await clock.settle();
    other.prefetch();
    expect([await other.get(), connector.gets]).toEqual(['here', 2]);
  });

  it('tries again after a failed prefetch, whose error is not reported', async () => {
    const { store, connector, clock } = setup();
    const ref = await store.put('there');
    connector.failure = new Error('network');
    ref.prefetch();
    await clock.settle();
    connector.failure = undefined;
    expect(await ref.get()).toBe('there');
  });

  it('accepts a reference after JSON and structured clone', async () => {
    const { store } = setup();
    const ref = await store.put('there');
    expect(await store.ref(JSON.parse(JSON.stringify(ref)) as string).get()).toBe('there');
    expect(await store.ref(structuredClone(ref)).get()).toBe('there');
  });

  it('reports `missing` with key and store for an unknown object', async () => {
    const { store } = setup();
    await expect(store.ref('nothing-here').get()).rejects.toMatchObject({
      code: 'missing',
      key: 'nothing-here',
      store: 'things',
    });
  });

  it('reports `corrupt` with the cause for bytes that cannot be decoded', async () => {
    const { store, connector } = setup();
    const key = await connector.put(Buffer.from('not json'));
    await expect(store.get(key)).rejects.toMatchObject({ code: 'corrupt', key, cause: expect.any(SyntaxError) });
  });

  it('rejects an invalid key without asking the connector', async () => {
    const { store, connector } = setup();
    await expect(store.get('a\nb')).rejects.toMatchObject({ code: 'bad_key' });
    await expect(store.exists('')).rejects.toMatchObject({ code: 'bad_key' });
    expect(connector.gets).toBe(0);
  });

  it('asks the connector whether an object exists, not its cache', async () => {
    const { store, connector } = setup();
    const ref = await store.put(1);
    await ref.get();
    await connector.evict(ref.key);
    expect(await ref.exists()).toBe(false);
  });

  it('removes dropped objects from its cache', async () => {
    const { store } = setup();
    const ref = await store.put(1);
    await ref.get();
    await ref.drop();
    await ref.drop();
    expect(await ref.exists()).toBe(false);
    await expect(ref.get()).rejects.toMatchObject({ code: 'missing' });
  });

  it('does not cache an object that was dropped while it was fetched', async () => {
    const { connector, store } = setup();
    const ref = await store.put(1);
    const { opened, open } = gate();
    connector.hold = opened;
    const bytes = await MemoryConnector.prototype.get.call(connector, ref.key);
    connector.get = async () => (await opened, bytes);
    const early = ref.get();
    await ref.drop();
    open();
    expect(await early).toBe(1);
    connector.get = async () => undefined;
    await expect(ref.get()).rejects.toMatchObject({ code: 'missing' });
  });

  it('stops waiting at the timeout, and when the caller cancels', async () => {
    const { store, connector, clock } = setup();
    const ref = await store.put(1);
    connector.hold = new Promise(() => {});
    const late = ref.get({ timeout: 50 });
    const control = new AbortController();
    const cancelled = ref.get({ signal: control.signal });
    for (const each of [late, cancelled]) each.catch(() => {});
    await clock.pass(50);
    control.abort();
    await expect(late).rejects.toMatchObject({ code: 'timeout', key: ref.key, store: 'things' });
    await expect(cancelled).rejects.toMatchObject({ code: 'cancelled' });
  });

  it('stops waiting at a deadline, whatever the timeout, and sends no request after it', async () => {
    const { store, connector, clock } = setup();
    const ref = await store.put(1);
    connector.hold = new Promise(() => {});
    connector.exists = () => new Promise(() => {});
    connector.evict = () => new Promise(() => {});
    const deadline = clock.now() + 30;
    const late = { code: 'timeout', key: ref.key };
    const waits = [ref.get({ deadline, timeout: 50 }), ref.exists({ deadline }), ref.drop({ deadline })];
    const refused = waits.map((each) => expect(each).rejects.toMatchObject(late));
    await clock.pass(30);
    await Promise.all(refused);
    const { gets } = connector;
    await expect(ref.get({ deadline })).rejects.toMatchObject(late);
    expect(connector.gets).toBe(gets);
  });

  it('rejects all calls after close, which may be called twice', async () => {
    const { store } = setup();
    const ref: ObjectRef<number> = await store.put(1);
    await store.close();
    await store.close();
    const closed = { code: 'closed', store: 'things' };
    await expect(store.put(1)).rejects.toMatchObject(closed);
    await expect(ref.get()).rejects.toMatchObject(closed);
    await expect(ref.exists()).rejects.toMatchObject(closed);
    await expect(ref.drop()).rejects.toMatchObject(closed);
  });

  it('closes its connector at the end of an `await using` scope', async () => {
    const { store, connector } = setup();
    {
      await using scoped = store;
      await scoped.put(1);
    }
    await expect(connector.put(new Uint8Array())).rejects.toMatchObject({ code: 'closed' });
  });
});

describe('a Store of frozen values', () => {
  const open = () => {
    const connector = new Watched({ entropy: seededEntropy(1) });
    return { connector, store: new Store({ name: 'things', connector, clock: virtualClock(), values: 'frozen' }) };
  };

  it('returns one value to all callers, and nobody can change it', async () => {
    const { store } = open();
    const ref = await store.put({ list: [{ n: 1 }] });
    const [one, other] = [await ref.get(), await ref.get()];
    expect(one).toBe(other);
    expect(() => one.list.push({ n: 2 })).toThrow(TypeError);
    expect(() => (one.list[0]!.n = 2)).toThrow(TypeError);
  });

  it('returns bytes and arrays that share the memory of the cache', async () => {
    const { store } = open();
    const ref = await store.put(new Float64Array(1_000));
    expect((await ref.get()).buffer).toBe((await ref.get()).buffer);
  });

  it('returns a separate value if a part of it cannot be frozen', async () => {
    const { store } = open();
    const ref = await store.put({ map: new Map([[1, 2]]) });
    (await ref.get()).map.set(1, 3);
    expect(await ref.get()).toEqual({ map: new Map([[1, 2]]) });
  });

  it('releases a value together with its bytes', async () => {
    const { store, connector } = open();
    const ref = await store.put({ n: 1 });
    await ref.get();
    await ref.drop();
    connector.get = async () => undefined;
    await expect(ref.get()).rejects.toMatchObject({ code: 'missing' });
  });
});

describe('what a Store does', () => {
  it('is counted: number of calls, bytes, durations, and what the cache saved', async () => {
    const { store, connector, clock } = setup({ cacheBytes: 10_000 });
    const ref = await store.put('x'.repeat(98));
    const { opened, open } = gate();
    connector.hold = opened;
    const slow = ref.get();
    await clock.pass(40);
    open();
    await slow;
    await ref.get();
    await expect(store.get('nothing')).rejects.toMatchObject({ code: 'missing' });
    await ref.exists();
    await ref.drop();
    const { put, get, exists, drop, cache } = store.metrics();
    expect(put).toMatchObject({ count: 1, failed: 0, bytes: ref.size });
    expect(get).toMatchObject({ count: 2, failed: 1, bytes: ref.size });
    expect([exists.count, drop.count]).toEqual([1, 1]);
    expect(cache).toEqual({ hits: 1, misses: 2, bytes: 0 });
    const slowest = latencyBounds[get.latency.findLastIndex((count) => count > 0)];
    expect(slowest).toBe(64);
  });

  it('is compressed on request, and can be read by any store', async () => {
    const connector = new MemoryConnector({ entropy: seededEntropy(1) });
    const clock = virtualClock();
    const store = new Store({ name: 'small', connector, clock, compress: { above: 1_000 } });
    const text = 'again '.repeat(1_000);
    const ref = await store.put(text);
    expect(ref.size).toBeLessThan(500);
    expect(await ref.get()).toBe(text);
    expect(await new Store({ name: 'other', connector, clock }).get(ref.key)).toBe(text);
    const bytes = Buffer.from((await connector.get(ref.key)) ?? []);
    bytes.writeUInt8(9, 5);
    const broken = await connector.put(bytes);
    await expect(store.get(broken)).rejects.toMatchObject({ code: 'corrupt', message: expect.stringContaining('(9)') });
  });

  it('returns a default if there is no object, but not for other errors', async () => {
    const { store, connector } = setup();
    expect(await store.get('nothing', { default: 7 })).toBe(7);
    expect(await store.get('nothing', { default: undefined })).toBeUndefined();
    connector.failure = new Error('network');
    await expect(store.get('nothing', { default: 7 })).rejects.toThrow('network');
  });
});

describe('a lazy reference in a value that is stored', () => {
  it.each(['resolved', 'not resolved'])(
    'is stored as its value when it is %s, and survives the original',
    async (when) => {
      const store = new Store({ name: 'it', connector: new MemoryConnector() });
      const original = await store.put([1, 2, 3]);
      const other = await store.put('kept');
      const rows = lazy(original, { shape: 'array' });
      if (when === 'resolved') await resolve(rows);
      const value = { rows, again: [rows], ref: original, other, changed: 'before' };
      const puts = [store.put(rows), store.put(value), store.put(new Map([['rows', rows]]))] as const;
      value.changed = 'after';
      const copy = store.copy({ rows });
      const [alone, inside, inMap] = await Promise.all(puts);
      const copied = await store.put(copy);
      await original.drop();
      expect(await alone.get()).toEqual([1, 2, 3]);
      const found = await inside.get();
      expect(found).toMatchObject({ rows: [1, 2, 3], again: [[1, 2, 3]], changed: 'before' });
      expect([found.ref.key, await found.other.get()]).toEqual([original.key, 'kept']);
      expect(await inMap.get()).toEqual(new Map([['rows', [1, 2, 3]]]));
      expect(await copied.get()).toEqual({ rows: [1, 2, 3] });
      await store.close();
    },
  );

  it('fails the put if its value is gone', async () => {
    const store = new Store({ name: 'it', connector: new MemoryConnector() });
    const original = await store.put({ city: 'Kiel' });
    const city = lazy(original);
    await original.drop();
    await expect(store.put({ city })).rejects.toMatchObject({ code: 'missing', key: original.key });
    await store.close();
  });
});

describe('A store with its own codec', () => {
  const open = (): Store => new Store({ name: 'own-codec', connector: new MemoryConnector() });

  it('names the cause, and not the disk, if an earlier build wrote an object without the names of its fields', async () => {
    await using store = open();
    const { key } = await store.put(Buffer.from('stands in'));
    const damaged = Buffer.from(
      'c14d530101000000104092d4724091a76669656c643632a36e6577d4724191a773617665644279a3416e6e',
      'hex',
    );
    store.connector.get = () => Promise.resolve(damaged);
    store.forget(key);
    const error = (await store.get(key).catch((thrown: unknown) => thrown)) as Error;
    expect(error).toMatchObject({
      code: 'corrupt',
      message: expect.stringMatching(/earlier build.*create the object again/),
    });
    expect(error.message).not.toContain('disk');
  });

  it('keeps keys with a byte order mark and "__proto__" in a Map, in a form that earlier builds report as newer', async () => {
    await using store = open();
    const value = { '\ufeffid': new Map([['__proto__', 1]]) };
    const { key } = await store.put(value);
    expect(await store.get(key)).toEqual(value);
    expect(Buffer.from((await store.connector.get(store.innerKey(key)))!).toString('hex', 0, 5)).toBe('c14d530108');
  });
});
