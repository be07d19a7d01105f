import { virtualClock } from '@muster/rexi/testing';
import { describe, expect, it, vi } from 'vitest';
import { Locals } from './locals.ts';

const job = () => ({ title: 'a job', isOver: false });

function counting() {
  let loads = 0;
  const clock = virtualClock();
  return { clock, locals: new Locals(clock), load: async () => (loads += 1), close: vi.fn() };
}

describe('A value of ctx.local', () => {
  it('is loaded once, even by simultaneous callers', async () => {
    const { locals, load } = counting();
    expect(await Promise.all([locals.get(job(), 'key', load), locals.get(job(), 'key', load)])).toEqual([1, 1]);
    expect(await locals.get(job(), 'key', load)).toBe(1);
  });

  it('keeps its process warm for 30 s, or as long as it asks, until it is dropped', async () => {
    const times: number[] = [];
    const locals = new Locals(virtualClock(), undefined, (ms) => times.push(ms));
    await locals.get(job(), 'model', () => 1);
    await locals.get(job(), 'engine', () => 2, { warmMs: 60_000 });
    await locals.drop(job(), 'engine');
    await locals.drop(job(), 'model');
    expect(times).toEqual([30_000, 60_000, 30_000, 0]);
  });

  it('is not loaded while the one before is being closed, whoever asks', async () => {
    const { clock, locals } = counting();
    const steps: string[] = [];
    const load = () => steps.push('load');
    const close = () => new Promise((resolve) => clock.after(300, () => resolve(steps.push('closed'))));
    const user = job();
    await locals.get(user, 'key', load, { close });
    const both = Promise.all([locals.drop(user, 'key'), locals.get(job(), 'key', load)]);
    await new Promise((resolve) => setImmediate(resolve));
    clock.advance(300);
    await both;
    expect(steps).toEqual(['load', 'closed', 'load']);
  });

  it('can be dropped and loaded again while its load hangs, and is closed if that ends', async () => {
    const { locals, close } = counting();
    const user = job();
    let finish!: (value: string) => void;
    const first = locals.get(user, 'key', () => new Promise<string>((resolve) => (finish = resolve)), { close });
    await locals.drop(user, 'key');
    expect([await locals.get(user, 'key', () => 'second'), locals.isClosing]).toEqual(['second', false]);
    finish('first');
    await first;
    await expect.poll(() => close.mock.calls).toEqual([['first']]);
  });

  it('is replaced after 5 s if its close never ends', async () => {
    const { clock, locals, load } = counting();
    const user = job();
    await locals.get(user, 'key', load, { close: () => new Promise(() => undefined) });
    const next = locals.get(user, 'key', load, { valid: () => false });
    await new Promise((resolve) => setImmediate(resolve));
    clock.advance(4_999);
    expect(await Promise.race([next, new Promise((resolve) => setImmediate(resolve))])).toBeUndefined();
    clock.advance(1);
    expect([await next, locals.isClosing]).toEqual([2, false]);
  });

  it('is replaced once if several jobs find it invalid at the same time', async () => {
    const { locals, load, close } = counting();
    const first = job();
    await locals.get(first, 'key', load, { close });
    locals.ended(first);
    const valid = (value: number) => value > 1;
    const values = await Promise.all([job(), job(), job()].map((user) => locals.get(user, 'key', load, { valid })));
    expect([values, close.mock.calls]).toEqual([[2, 2, 2], [[1]]]);
  });

  it('is closed only after the other jobs that have got it have ended', async () => {
    const { locals, load, close } = counting();
    const [reader, dropper] = [job(), job()];
    await locals.get(reader, 'key', load, { close });
    await locals.drop(dropper, 'key');
    expect([await locals.get(dropper, 'key', load), close.mock.calls]).toEqual([2, []]);
    locals.ended(reader);
    await expect.poll(() => close.mock.calls).toEqual([[1]]);
  });

  it('is loaded once by a call that finds no value valid, even if closing fails', async () => {
    const { locals, load } = counting();
    const [user, options] = [job(), { valid: () => false, close: () => Promise.reject(new Error('broken')) }];
    expect([await locals.get(user, 'key', load, options), await locals.get(user, 'key', load, options)]).toEqual([
      1, 2,
    ]);
  });

  it('is replaced if the question whether it is valid fails', async () => {
    const { locals, load } = counting();
    await locals.get(job(), 'key', load);
    expect(await locals.get(job(), 'key', load, { valid: () => Promise.reject(new Error('broken')) })).toBe(2);
  });

  it('is loaded by a waiting job if the load has failed with the abort of its own job', async () => {
    const { locals, load } = counting();
    const aborted = locals.get({ ...job(), state: 'aborting' }, 'key', () => Promise.reject(new Error('cancelled')));
    const ends = await Promise.allSettled([aborted, locals.get(job(), 'key', load)]);
    expect(ends).toMatchObject([{ status: 'rejected' }, { value: 1 }]);
  });

  it('is not kept if its load fails', async () => {
    const { locals, load } = counting();
    await expect(locals.get(job(), 'key', () => Promise.reject(new Error('no file')))).rejects.toThrow('no file');
    expect(await locals.get(job(), 'key', load)).toBe(1);
  });

  it('rejects an unknown option by its name', async () => {
    const { locals, load } = counting();
    await expect(locals.get(job(), 'key', load, { closes: load } as never)).rejects.toThrow(/"closes" for ctx.local/);
  });
});
