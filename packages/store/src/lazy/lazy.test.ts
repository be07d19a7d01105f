import { inspect, types } from 'node:util';
import { ValueCodec } from '@muster/rexi';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { isObjectRef, ObjectRef, refHook } from '../object-ref.ts';
import { isLazy, lazy, refOf, resolve, type Shape } from './lazy.ts';

/** A reference whose value is `value`, and how often it was asked for. */
function refTo<T>(value: T): { ref: ObjectRef<T>; gets: () => number } {
  let gets = 0;
  const resolver = {
    get: async () => {
      gets += 1;
      return value;
    },
    exists: async () => true,
    drop: async () => undefined,
  };
  return { ref: new ObjectRef<T>('memory.key', resolver), gets: () => gets };
}

/** One that has the value as soon as somebody needs it. */
function waiting<T>(value: T, shape?: Shape): T {
  return lazy(refTo(value).ref, { shape, block: () => value });
}

describe('a lazy reference that is not resolved', () => {
  it('fetches nothing when it is returned, awaited, logged, encoded, put into a Map or compared', async () => {
    const { ref, gets } = refTo({ city: 'Kiel' });
    let blocked = 0;
    const kiel = lazy(ref, { block: () => (blocked += 1) });
    expect(await (async () => kiel)()).toBe(kiel);
    expect(await Promise.resolve(kiel)).toBe(kiel);
    expect(JSON.stringify({ kiel })).toBe('{"kiel":"memory.key"}');
    expect(inspect(kiel)).toContain('lazy(memory.key)');
    expect(inspect({ kiel }, { showProxy: false })).toContain('memory.key');
    expect(new Map([[kiel, 1]]).get(kiel)).toBe(1);
    expect([isLazy(kiel), isLazy({}), isLazy(7), isObjectRef(kiel)]).toEqual([true, false, false, false]);
    expect(refOf(kiel)).toBe(ref);
    expect(refOf({})).toBeUndefined();
    expect([typeof kiel, Array.isArray(kiel), Boolean(kiel), types.isProxy(kiel)]).toEqual([
      'object',
      false,
      true,
      true,
    ]);
    expect(Object.prototype.toString.call(kiel)).toBe('[object Object]');
    expect([gets(), blocked]).toEqual([0, 0]);
  });

  it('is sent as its key, even inside another value, and arrives as a reference', () => {
    const codec = new ValueCodec({
      refs: refHook({ get: async () => 1, exists: async () => true, drop: async () => undefined }),
    });
    for (const shape of ['object', 'array', 'function'] as const) {
      const packed = codec.pack({ inside: shape === 'function' ? 1 : lazy(refTo([1]).ref, { shape }) });
      const { inside } = codec.unpack(packed) as { inside: ObjectRef };
      if (shape === 'function') continue;
      expect(inside.key).toBe('memory.key');
    }
  });

  it('is sent as its key without a fetch, also if it could block', () => {
    const codec = new ValueCodec({
      refs: refHook({ get: async () => 1, exists: async () => true, drop: async () => undefined }),
    });
    let blocked = 0;
    const rows = lazy(refTo([1]).ref, { block: () => [(blocked += 1)] });
    expect(codec.unpack(codec.pack({ rows }))).toEqual({ rows: expect.any(ObjectRef) as unknown });
    expect(blocked).toBe(0);
  });

  it('throws an error with the key if its value is needed', () => {
    const list = lazy(refTo([1, 2]).ref, { shape: 'array' });
    const uses: (() => unknown)[] = [
      () => list.length,
      () => list[0],
      () => [...list],
      () => 0 in list,
      () => Object.keys(list),
      () => (list[0] = 7),
      () => String(list),
      () => delete (list as unknown as { x?: 1 }).x,
    ];
    for (const use of uses) expect(use).toThrow(expect.objectContaining({ code: 'not_resolved', key: 'memory.key' }));
  });

  it('looks like its future value', () => {
    expect(Array.isArray(lazy(refTo([1]).ref, { shape: 'array' }))).toBe(true);
    expect(typeof lazy(refTo(() => 1).ref, { shape: 'function' })).toBe('function');
  });
});

describe('a lazy reference that was resolved', () => {
  it('behaves like its value, which was fetched once', async () => {
    const { ref, gets } = refTo({ city: 'Kiel', at: { lat: 54.3 } });
    const kiel = lazy(ref);
    expect(await resolve(kiel)).toEqual({ city: 'Kiel', at: { lat: 54.3 } });
    await resolve(kiel);
    expect([kiel.city, kiel.at.lat, Object.keys(kiel), 'city' in kiel, gets()]).toEqual([
      'Kiel',
      54.3,
      ['city', 'at'],
      true,
      1,
    ]);
    kiel.city = 'Köln';
    expect({ ...kiel }).toEqual({ city: 'Köln', at: { lat: 54.3 } });
    expect(await Promise.resolve(kiel)).toBe(kiel);
    expect(JSON.stringify(kiel)).toBe('{"city":"Köln","at":{"lat":54.3}}');
    expect(inspect(kiel)).toContain('Köln');
  });

  it.each(['then', 'catch', 'toJSON', 'constructor', 'toString', 'length', 'key', 'get', '__proto__'])(
    'has a field named %s, and can still be awaited',
    async (name) => {
      const text = `{"${name}":{"do":"this"},"other":1}`;
      const value = lazy(refTo(JSON.parse(text) as Record<string, unknown>).ref);
      await resolve(value);
      expect([value[name], JSON.stringify(value), JSON.stringify({ ...value })]).toEqual([{ do: 'this' }, text, text]);
      expect((await Promise.resolve(value)) === value).toBe(true);
    },
  );

  it('lists the keys of a frozen array', async () => {
    const list = lazy(refTo(Object.freeze(['a', 'b'])).ref, { shape: 'array' });
    await resolve(list);
    expect([Object.keys(list), Object.hasOwn(list, 'length'), list.length]).toEqual([['0', '1'], true, 2]);
  });

  it('accepts references and other values as what they are', async () => {
    expect(await resolve(refTo(7).ref)).toBe(7);
    expect(await resolve('plain')).toBe('plain');
  });

  it('can be resolved again after an error', async () => {
    let fails = true;
    const get = async (): Promise<object> => {
      if (fails) throw new Error('network');
      return { n: 1 };
    };
    const value = lazy(
      new ObjectRef<{ n: number }>('memory.key', { get, exists: async () => true, drop: async () => undefined }),
    );
    await expect(resolve(value)).rejects.toThrow('network');
    fails = false;
    expect((await resolve(value)).n).toBe(1);
  });
});

describe('a lazy reference that can wait', () => {
  it('works in code for ordinary values', () => {
    const rows = waiting([{ n: 1 }, { n: 2 }], 'array');
    expect(rows.map(({ n }) => n)).toEqual([1, 2]);
    expect(rows.reduce((sum, { n }) => sum + n, 0)).toBe(3);
    expect([...rows, rows.length]).toEqual([{ n: 1 }, { n: 2 }, 2]);
    expect(Object.keys(waiting({ a: 1 }))).toEqual(['a']);
    expect([].concat(...([rows] as never[][]))).toEqual([{ n: 1 }, { n: 2 }]);
    expect(structuredClone({ ...waiting({ a: [1] }) })).toEqual({ a: [1] });
    expect(waiting((n: number) => n + 1, 'function')(1)).toBe(2);
  });

  it('is sent as its value once that is there, whatever it is', () => {
    const codec = new ValueCodec({
      refs: refHook({ get: async () => 1, exists: async () => true, drop: async () => undefined }),
    });
    for (const value of [[1, 2], { a: 1 }, new Map([['a', 1]]), new Set([1]), new Date(5), new Float64Array([1.5])]) {
      const there = waiting<object>(value);
      expect(Reflect.has(there, 'anything')).toBe(false);
      expect(codec.unpack(codec.pack({ there, list: [there] }))).toEqual({ there: value, list: [value] });
    }
  });

  it('is an array for JSON and concat, even if that was not declared', () => {
    const list = waiting([1, 2]);
    expect([0].concat(list)).toEqual([0, 1, 2]);
    expect(JSON.stringify({ list })).toBe('{"list":[1,2]}');
  });

  it('works as a Map, Set, Date, typed array or Buffer, and with private fields, because its methods are bound', () => {
    class Counter {
      #count = 3;
      get count(): number {
        return this.#count;
      }
      next(): number {
        return ++this.#count;
      }
    }
    const map = waiting(new Map([['a', 1]]));
    expect([map.get('a'), map.size, [...map]]).toEqual([1, 1, [['a', 1]]]);
    expect(waiting(new Set([1, 2])).has(2)).toBe(true);
    expect(waiting(new Date(7)).getTime()).toBe(7);
    expect(waiting(new Float64Array([1, 2])).subarray(1)[0]).toBe(2);
    expect(waiting(new Float64Array([1, 2])).length).toBe(2);
    expect(waiting(Buffer.from('text')).toString()).toBe('text');
    const counter = waiting(new Counter());
    expect([counter.count, counter.next(), counter.count]).toEqual([3, 4, 4]);
    const { next } = counter;
    expect(next()).toBe(5);
    expect(counter.next).toBe(counter.next);
    expect(counter.constructor).toBe(Counter);
    expect(counter instanceof Counter).toBe(true);
  });

  it('rejects a primitive, which cannot be represented', async () => {
    for (const value of ['text', 7, null, undefined, true]) {
      const never = lazy(refTo(value as unknown as object).ref);
      await expect(resolve(never)).rejects.toMatchObject({ code: 'not_lazy', key: 'memory.key' });
      expect(() => Object.keys(waiting(value as unknown as object))).toThrow('This value cannot be lazy');
    }
  });

  it('answers all questions about its keys like its value', () => {
    fc.assert(
      fc.property(fc.oneof(fc.dictionary(fc.string(), fc.nat()), fc.array(fc.nat())), fc.string(), (value, name) => {
        const stands = waiting(structuredClone(value), Array.isArray(value) ? 'array' : 'object') as Record<
          string,
          number
        >;
        const plain = structuredClone(value) as Record<string, number>;
        const asked = (one: Record<string, number>): unknown[] => [
          Object.entries(one),
          name in one,
          Reflect.ownKeys(one),
          Object.getOwnPropertyDescriptor(one, name)?.value,
          JSON.stringify(one),
        ];
        expect(asked(stands)).toEqual(asked(plain));
        if (name === 'length' || name === 'toJSON' || name === '__proto__') return;
        stands[name] = plain[name] = 5;
        expect(asked(stands)).toEqual(asked(plain));
        expect(delete stands[name]).toBe(delete plain[name]);
        expect(asked(stands)).toEqual(asked(plain));
      }),
      { numRuns: 200 },
    );
  });
});
