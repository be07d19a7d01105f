import { describe, expect, it } from 'vitest';
import { EventLoop } from './event-loop.ts';
import { Machine } from './machine.ts';
import { Random } from './random.ts';
import { SimProcess } from './sim-process.ts';

const nsPerMs = 1e6;

function world(rate = 1): { loop: EventLoop; process: SimProcess; thrown: unknown[] } {
  const thrown: unknown[] = [];
  const loop = new EventLoop((error) => void thrown.push(error));
  return { loop, process: new SimProcess(loop, new Machine('m', rate, 5_000), 'm/p'), thrown };
}

describe('The event loop', () => {
  it('runs events by time, then in the order of their creation', async () => {
    const { loop } = world();
    const seen: string[] = [];
    loop.after(20, () => seen.push('later'));
    loop.after(10, () => seen.push('first'));
    loop.after(10, () => seen.push('second'));
    loop.soon(() => seen.push('now'));
    await loop.run(100);
    expect(seen).toEqual(['now', 'first', 'second', 'later']);
    expect(loop.now).toBe(100);
  });

  it('runs all microtasks before the next event, however many there are', async () => {
    const { loop } = world();
    const seen: string[] = [];
    loop.soon(() => {
      let chain = Promise.resolve();
      for (let i = 0; i < 50; i += 1) chain = chain.then(() => undefined);
      void chain.then(() => seen.push('promise'));
    });
    loop.soon(() => seen.push('event'));
    await loop.run(0);
    expect(seen).toEqual(['promise', 'event']);
  });

  it('stops at the requested time, and continues from there', async () => {
    const { loop } = world();
    const seen: number[] = [];
    loop.after(150, () => seen.push(loop.now));
    await loop.run(100);
    expect(seen).toEqual([]);
    await loop.run(200);
    expect(seen).toEqual([150]);
  });

  it('does not run cancelled events', async () => {
    const { loop } = world();
    const seen: string[] = [];
    const pending = loop.after(10, () => seen.push('never'));
    pending.cancel();
    await loop.run(100);
    expect([seen, loop.events]).toEqual([[], 0]);
  });

  it('reports the error of an event, and continues', async () => {
    const { loop, thrown } = world();
    loop.soon(() => {
      throw new Error('uncaught');
    });
    const seen: string[] = [];
    loop.soon(() => seen.push('on'));
    await loop.run(0);
    expect([thrown.length, seen]).toEqual([1, ['on']]);
  });

  it('rejects code that requests another turn without end', async () => {
    const { loop } = world();
    const again = (): void => loop.soon(again);
    again();
    await expect(loop.run(0)).rejects.toThrow('without end');
  });
});

describe('A process', () => {
  it('has a clock with the offset and rate of its machine', async () => {
    const { loop, process } = world(1.25);
    const fired: number[] = [];
    process.clock.after(100, () => fired.push(loop.now / nsPerMs));
    await loop.run(1_000 * nsPerMs);
    expect(process.clock.now()).toBe(5_000 + 1_250);
    expect(fired).toEqual([80]);
  });

  it('handles the events from the time when it was stopped in order after it continues', async () => {
    const { loop, process } = world();
    const seen: string[] = [];
    process.clock.after(10, () => seen.push('timer'));
    process.stop();
    process.enter('sockets', () => seen.push('socket'));
    process.enter('sockets', () => seen.push('another'));
    await loop.run(100 * nsPerMs);
    expect(seen).toEqual([]);
    process.continue('sockets');
    await loop.run(200 * nsPerMs);
    expect(seen).toEqual(['socket', 'another', 'timer']);
  });

  it('handles pending events before new ones after it continues', async () => {
    const { loop, process } = world();
    const seen: string[] = [];
    process.stop();
    process.enter('sockets', () => seen.push('first'));
    process.enter('sockets', () => seen.push('second'));
    process.continue();
    process.enter('sockets', () => seen.push('third'));
    await loop.run(0);
    expect(seen).toEqual(['first', 'second', 'third']);
  });

  it('handles no events after it was killed, and calls its exit listeners once', async () => {
    const { loop, process } = world();
    const seen: string[] = [];
    process.clock.after(10, () => seen.push('timer'));
    process.clock.soon(() => seen.push('soon'));
    process.whenDead(() => seen.push('dead'));
    process.kill();
    process.kill();
    process.enter('sockets', () => seen.push('socket'));
    await loop.run(100 * nsPerMs);
    expect(seen).toEqual(['dead']);
  });

  it('can be killed in the middle of a turn, at its second frame', () => {
    const { process } = world();
    process.killAfter(2);
    process.sends();
    expect(process.isDead).toBe(false);
    process.sends();
    expect(process.isDead).toBe(true);
  });
});

describe('Randomness', () => {
  it('depends only on its seed', () => {
    const draw = (seed: number | string): number[] =>
      Array.from(
        { length: 5 },
        (
          (random) => () =>
            random.next()
        )(new Random(seed)),
      );
    expect(draw(1)).toEqual(draw('1'));
    expect(draw(1)).not.toEqual(draw(2));
  });

  it('has independent sources', () => {
    const one = new Random(1);
    const before = one.fork('a').next();
    one.next();
    expect(one.fork('a').next()).toBe(before);
    expect(one.fork('b').next()).not.toBe(before);
  });

  it('is evenly distributed', () => {
    const random = new Random('even');
    const counts = new Uint32Array(4);
    for (let i = 0; i < 8_000; i += 1) counts[random.int(4)]! += 1;
    for (const count of counts) expect(Math.abs(count - 2_000)).toBeLessThan(150);
  });
});
