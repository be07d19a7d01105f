import { describe, expect, it } from 'vitest';
import type { StoreErrorCode } from '../errors.ts';
import { ObjectServerCore, type ObjectServerCoreOptions } from './object-server-core.ts';
import { entryCost } from './memory-evictor.ts';

const bytes = (size: number): Uint8Array => new Uint8Array(size);
const core = (options: Partial<ObjectServerCoreOptions> = {}): ObjectServerCore =>
  new ObjectServerCore({ budget: 2 ** 20, whenFull: 'refuse', ...options });
const refused = (code: StoreErrorCode): unknown => expect.objectContaining({ code });

describe('ObjectServerCore', () => {
  it('keeps an object until it is evicted, and then remembers that it existed', () => {
    const it = core();
    it.put('a', bytes(10), {}, 0);
    expect(it.read('a')).toMatchObject({ bytes: { length: 10 } });
    it.evict('a');
    it.evict('a');
    expect(() => it.read('a')).toThrow(refused('evicted'));
    expect(() => it.read('b')).toThrow(refused('missing'));
    expect(it.stats()).toMatchObject({ objects: 0, used: 0 });
  });

  it('keeps one object per id', () => {
    const it = core();
    it.put('a', bytes(10), {}, 0);
    expect(() => it.put('a', bytes(20), {}, 0)).toThrow(refused('settled'));
    expect(it.size('a')).toBe(10);
  });

  describe('owners', () => {
    it('are the only ones who can drop, lend, move, change or evict an object', () => {
      const it = core();
      it.put('a', bytes(10), { owner: 'me' }, 0);
      for (const call of [
        () => it.drop('a', 'you'),
        () => it.evict('a'),
        () => it.release('a', 'you'),
        () => it.move('a', 'you', 'you too', undefined, 0),
        () => it.borrow('a', 'you', 'b', { mutable: false, ms: 1 }, 0),
        () => it.update('a', 'you', bytes(1)),
        () => it.renew('a', 'you', 1, 0),
        () => it.own('a', 'you', undefined, 0),
      ])
        expect(call).toThrow(refused('not_owner'));
      it.drop('a', 'me');
      expect(it.stats().objects).toBe(0);
    });

    it('move an object in one step: the old token ends, and the new one is valid', () => {
      const it = core();
      it.put('a', bytes(10), { owner: 'me' }, 0);
      it.move('a', 'me', 'you', undefined, 0);
      expect(() => it.drop('a', 'me')).toThrow(refused('not_owner'));
      it.drop('a', 'you');
    });

    it('leave nothing behind if a moved object is not accepted in time', () => {
      const it = core();
      it.put('a', bytes(10), { owner: 'me' }, 0);
      it.put('b', bytes(10), { owner: 'me' }, 0);
      it.move('a', 'me', 'you', 100, 0);
      it.move('b', 'me', 'you', 100, 0);
      it.renew('b', 'you', undefined, 50);
      it.expire(100);
      expect(() => it.read('a')).toThrow(refused('evicted'));
      expect(it.size('b')).toBe(10);
      expect(it.next).toBe(undefined);
    });

    it('can release an object, which anybody may then evict or own', () => {
      const it = core();
      it.put('a', bytes(10), { owner: 'me' }, 0);
      it.release('a', 'me');
      it.own('a', 'you', undefined, 0);
      expect(() => it.evict('a')).toThrow(refused('not_owner'));
    });

    it('can change an object in place, even its size', () => {
      const it = core();
      it.put('a', bytes(10), { owner: 'me' }, 0);
      it.update('a', 'me', bytes(1_000));
      expect(it.size('a')).toBe(1_000);
      expect(it.stats().used).toBe(1_000 + entryCost);
    });
  });

  describe('borrows', () => {
    it('are many readers or one writer, and prevent the owner from dropping the object', () => {
      const it = core();
      it.put('a', bytes(10), { owner: 'me' }, 0);
      it.borrow('a', 'me', 'b1', { mutable: false, ms: 100 }, 0);
      it.borrow('a', 'me', 'b2', { mutable: false, ms: 100 }, 0);
      expect(() => it.borrow('a', 'me', 'b3', { mutable: true, ms: 100 }, 0)).toThrow(refused('borrowed'));
      for (const call of [
        () => it.drop('a', 'me'),
        () => it.release('a', 'me'),
        () => it.move('a', 'me', 'you', undefined, 0),
        () => it.update('a', 'me', bytes(1)),
      ])
        expect(call).toThrow(refused('borrowed'));
      it.giveBack('a', 'b1');
      it.giveBack('a', 'b2');
      it.borrow('a', 'me', 'b3', { mutable: true, ms: 100 }, 0);
      expect(() => it.borrow('a', 'me', 'b4', { mutable: false, ms: 100 }, 0)).toThrow(refused('borrowed'));
      it.update('a', 'b3', bytes(20));
      it.giveBack('a', 'b3');
      it.drop('a', 'me');
    });

    it('end by themselves if nobody renews them', () => {
      const it = core();
      it.put('a', bytes(10), { owner: 'me' }, 0);
      it.borrow('a', 'me', 'b1', { mutable: false, ms: 100 }, 0);
      it.borrow('a', 'me', 'b2', { mutable: false, ms: 100 }, 0);
      it.renew('a', 'b2', 100, 60);
      it.expire(100);
      expect(it.stats().borrows).toBe(1);
      it.expire(159);
      expect(it.stats().borrows).toBe(1);
      it.expire(160);
      it.drop('a', 'me');
    });

    it('keep their time if they are renewed without one', () => {
      const it = core();
      it.put('a', bytes(10), { owner: 'me' }, 0);
      it.borrow('a', 'me', 'b', { mutable: false, ms: 100 }, 0);
      it.renew('a', 'b', undefined, 60);
      it.expire(99);
      expect(it.stats().borrows).toBe(1);
      it.expire(100);
      expect(it.stats().borrows).toBe(0);
    });

    it('keep an object whose owner is gone from getting another one: it is removed when the last borrower gives it back', () => {
      const it = core();
      it.put('a', bytes(10), { owner: 'me', ownerMs: 50 }, 0);
      it.borrow('a', 'me', 'b', { mutable: false, ms: 100 }, 0);
      it.expire(50);
      expect(() => it.own('a', 'you', undefined, 60)).toThrow(refused('not_owner'));
      it.giveBack('a', 'b');
      expect(() => it.read('a')).toThrow(refused('evicted'));
    });

    it("can be read until their end if the owner's time expires", () => {
      const it = core();
      it.put('a', bytes(10), { owner: 'me', ownerMs: 50 }, 0);
      it.borrow('a', 'me', 'b', { mutable: false, ms: 100 }, 0);
      it.expire(50);
      expect(it.size('a')).toBe(10);
      expect(() => it.renew('a', 'me', 50, 51)).toThrow(refused('not_owner'));
      it.expire(100);
      expect(() => it.read('a')).toThrow(refused('evicted'));
    });
  });

  describe('leases', () => {
    it('end with their objects, except owned ones', () => {
      const it = core();
      it.lease('l', 100, 0);
      it.put('a', bytes(10), { lease: 'l' }, 0);
      it.put('b', bytes(10), { lease: 'l', owner: 'me' }, 0);
      it.put('c', bytes(10), {}, 0);
      it.attach('l', 'c');
      it.extend('l', 100, 50);
      it.expire(100);
      expect(it.stats().objects).toBe(3);
      it.expire(150);
      expect(it.stats()).toMatchObject({ objects: 1, owned: 1, leases: 0 });
      expect(() => it.extend('l', 1, 150)).toThrow(refused('evicted'));
      expect(() => it.put('d', bytes(1), { lease: 'l' }, 150)).toThrow(refused('evicted'));
      expect(it.stats().objects).toBe(1);
    });

    it('can be ended early, and more than once', () => {
      const it = core();
      it.lease('l', 100, 0);
      it.put('a', bytes(10), { lease: 'l' }, 0);
      it.extend('l', 10, 0);
      it.expire(10);
      expect(it.size('a')).toBe(undefined);
      it.end('l');
    });
  });

  describe('futures', () => {
    it('inform waiting callers when the object exists, and answer later ones at once', () => {
      const it = core();
      const told: unknown[] = [];
      it.promise('a', {}, 0);
      it.wait('a', (settled) => told.push(settled));
      const leave = it.wait('a', () => told.push('left'));
      leave();
      expect(() => it.read('a')).toThrow(refused('pending'));
      expect(it.size('a')).toBe(undefined);
      it.put('a', bytes(10), {}, 0);
      it.wait('a', (settled) => told.push(settled));
      expect(told).toEqual([{ ok: true }, { ok: true }]);
      expect(() => it.put('a', bytes(10), {}, 0)).toThrow(refused('settled'));
      expect(() => it.reject('a', 'no')).toThrow(refused('settled'));
    });

    it('can be rejected once, with a reason', () => {
      const it = core();
      const told: unknown[] = [];
      it.promise('a', {}, 0);
      it.wait('a', (settled) => told.push(settled));
      it.reject('a', 'the job has thrown');
      expect(told).toEqual([{ ok: false, error: refused('rejected') }]);
      expect(() => it.read('a')).toThrow(/the job has thrown/);
      expect(() => it.fulfil('a', bytes(1))).toThrow(refused('settled'));
    });

    it('inform waiting callers when they end without an object', () => {
      const it = core();
      const told: unknown[] = [];
      it.promise('a', { owner: 'me', ownerMs: 10 }, 0);
      it.wait('a', (settled) => told.push(settled));
      it.expire(10);
      expect(told).toEqual([{ ok: false, error: refused('evicted') }]);
      expect(it.stats()).toMatchObject({ pending: 0, waiters: 0, used: 0 });
    });
  });

  describe('a full server', () => {
    const three = { budget: 3 * (1_000 + entryCost) };

    it('refuses new objects, and keeps the existing ones', () => {
      const it = core(three);
      for (const id of ['a', 'b', 'c']) it.put(id, bytes(1_000), {}, 0);
      expect(() => it.put('d', bytes(0), {}, 0)).toThrow(refused('full'));
      expect(it.stats().objects).toBe(3);
    });

    it.each(['owns', 'has borrowed', 'leases'])(
      'evicts the least recently used object, but none that somebody %s',
      (how) => {
        const it = core({ ...three, whenFull: 'evict' });
        it.lease('l', 100, 0);
        it.put('held', bytes(1_000), how === 'leases' ? { lease: 'l' } : { owner: 'me', ownerMs: 50 }, 0);
        if (how === 'has borrowed') {
          it.borrow('held', 'me', 'you', { mutable: false, ms: 100 }, 0);
          it.expire(50);
        }
        it.put('a', bytes(1_000), {}, 0);
        it.put('b', bytes(1_000), {}, 0);
        it.read('a');
        it.put('c', bytes(1_000), {}, 0);
        expect(['held', 'a', 'b', 'c'].map((id) => it.size(id))).toEqual([1_000, 1_000, undefined, 1_000]);
        expect(() => it.put('large', bytes(2_500), {}, 0)).toThrow(refused('full'));
        expect(it.size('a')).toBe(1_000);
      },
    );

    it('spills the least recently used object, and removes the copy on disk when the object is dropped', () => {
      const gone: string[] = [];
      const it = core({ ...three, whenFull: 'spill', unspill: (key) => gone.push(key) });
      for (const id of ['a', 'b', 'c']) it.put(id, bytes(1_000), { owner: 'me' }, 0);
      expect(it.victims(1_000)).toEqual(['a', 'b']);
      for (const id of ['a', 'b']) it.spilled(id, it.held(id) ?? bytes(0), `disk-${id}`);
      it.put('d', bytes(1_000), {}, 0);
      expect(it.read('a')).toEqual({ is: 'spilled', key: 'disk-a' });
      it.drop('a', 'me');
      it.update('b', 'me', bytes(10));
      expect(gone).toEqual(['disk-a', 'disk-b']);
    });

    it('keeps a change that was made while the old bytes were on their way to the disk', () => {
      const it = core({ ...three, whenFull: 'spill' });
      it.put('a', Uint8Array.of(1), { owner: 'me' }, 0);
      const old = it.held('a') ?? bytes(0);
      it.update('a', 'me', Uint8Array.of(2));
      expect([it.spilled('a', old, 'disk-a'), it.read('a')]).toEqual([false, { is: 'bytes', bytes: Uint8Array.of(2) }]);
    });
  });

  it('does not keep expired or postponed times', () => {
    const it = core();
    const day = 86_400_000;
    it.put('held', bytes(10), { owner: 'me', ownerMs: day }, 0);
    it.lease('lease', day, 0);
    for (let n = 0; n < 10_000; n += 1) {
      it.put(`${n}`, bytes(10), { owner: 'you', ownerMs: day }, n);
      it.drop(`${n}`, 'you');
      it.renew('held', 'me', day, n);
      it.extend('lease', day, n);
    }
    expect(it.times).toBeLessThan(5_000);
    it.expire(day + 9_998);
    expect(it.stats()).toMatchObject({ objects: 1, leases: 1 });
    it.expire(day + 9_999);
    expect(it.stats()).toMatchObject({ objects: 0, leases: 0 });
  });

  it('rejects an unknown policy and an empty budget', () => {
    expect(() => core({ whenFull: 'explode' as 'refuse' })).toThrow(refused('bad_options' as StoreErrorCode));
    expect(() => core({ budget: 0 })).toThrow(refused('bad_options' as StoreErrorCode));
  });
});
