import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { up } from '../../test/up.ts';
import { ReadBudget } from './read-budget.ts';

/** A clock and an event loop that the test controls. */
function bench(): { turn: ReadBudget; pass(ms: number): void; end(): void } {
  let now = 0;
  const ends: (() => void)[] = [];
  const turn = new ReadBudget({
    now: () => now,
    soon: (run) => void ends.push(run),
    after: () => ({ cancel: () => undefined }),
  });
  return { turn, pass: (ms) => void (now += ms), end: () => ends.splice(0).forEach((run) => run()) };
}

describe('The time for reading rows', () => {
  it('is 4 ms per tick of the event loop, then readers wait until incoming messages were handled', async () => {
    const { turn, pass, end } = bench();
    expect(turn.next()).toBeUndefined();
    pass(3.9);
    expect(turn.next()).toBeUndefined();
    pass(0.1);
    const [one, other] = [turn.next(), turn.next()];
    expect(one).toBeInstanceOf(Promise);
    end();
    await Promise.all([one, other]);
    expect(turn.next()).toBeUndefined();
  });

  it('is checked between the batches of a stream, but not before the first one', async () => {
    const { world, cluster } = await up(['w1']);
    let goOn: () => void = () => undefined;
    const used = vi.spyOn(ReadBudget.prototype, 'next').mockReturnValue(new Promise((resolve) => (goOn = resolve)));
    onTestFinished(() => used.mockRestore());
    const rows: number[] = [];
    const reading = (async () => {
      for await (const batch of cluster.stream<number>('count', { count: 4 }).batches()) rows.push(...batch);
    })();
    await world.clock.pass(1_000);
    expect(rows).toEqual([0, 1]);
    goOn();
    await world.run(reading);
    expect(rows).toEqual([0, 1, 2, 3]);
  });

  it('starts with the first reader of the tick', () => {
    const { turn, pass, end } = bench();
    void turn.next();
    end();
    pass(100);
    expect(turn.next()).toBeUndefined();
  });
});
