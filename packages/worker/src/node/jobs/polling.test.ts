import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Polling } from './polling.ts';

/** A turn of the event loop takes this long, in ms. */
const turnMs = 0.01;

/** An agent whose event loop either turns or sleeps. */
class Scene {
  /** What polling makes of the time for which the agent waits. */
  effect = 0.6;
  #now = 0;
  #soon: (() => void)[] = [];
  readonly polling = new Polling({ now: () => this.#now, soon: (run) => void this.#soon.push(run) });

  /** Lets the time pass, and returns for how much of it the agent has polled. */
  pass(ms: number): number {
    const start = this.#now;
    while (this.#soon.length > 0 && this.#now + turnMs <= start + ms) {
      if (this.#soon.length > 1) throw new Error('It polls twice in one turn.');
      this.#now += turnMs;
      for (const run of this.#soon.splice(0)) run();
    }
    const polled = this.#now - start;
    this.#now = start + ms;
    return polled;
  }

  /** Jobs one after the other. Returns the share of the gaps in which the agent has polled. */
  calls(count: number, { job = 0.1, between = 0.2 } = {}): number {
    const wait = (ms: number): number => Number(this.pass(this.#soon.length > 0 ? this.effect * ms : ms) > turnMs);
    let polled = 0;
    for (let call = 0; call < count; call += 1) {
      this.polling.began();
      polled += wait(job);
      this.polling.ended();
      polled += wait(between);
    }
    return polled / (2 * count);
  }
}

describe('An agent', () => {
  it('polls while short jobs follow one another, but not for the first few', () => {
    const scene = new Scene();
    expect(scene.calls(30)).toBe(0);
    expect(scene.calls(5_000)).toBeGreaterThan(0.9);
  });

  it.each([
    ['their caller is far away', { between: 0.5 }],
    ['they take longer', { job: 1 }],
  ])('never polls if %s', (_why, times) => {
    expect(new Scene().calls(500, times)).toBe(0);
  });

  it('does not poll beside another job, and begins again when that has ended', () => {
    const scene = new Scene();
    scene.calls(100);
    scene.polling.began();
    expect(scene.calls(100)).toBeLessThan(0.01);
    scene.polling.ended();
    expect(scene.calls(5_000)).toBeGreaterThan(0.9);
  });

  it('continues to poll after a single pause', () => {
    const scene = new Scene();
    scene.calls(100);
    scene.pass(1_000);
    expect(scene.calls(3)).toBe(1);
  });

  it.each([
    ['slower', 1.2],
    ['hardly faster', 0.98],
  ])('rarely polls while that makes calls %s, and begins again when it helps', (_what, effect) => {
    const scene = new Scene();
    scene.effect = effect;
    expect(scene.calls(5_000)).toBeLessThan(0.07);
    scene.effect = 0.6;
    scene.calls(2_000);
    expect(scene.calls(5_000)).toBeGreaterThan(0.9);
  });

  it('keeps a small gain although pauses disturb single trials', () => {
    const scene = new Scene();
    scene.effect = 0.9;
    const shares = Array.from({ length: 100 }, () => {
      const share = scene.calls(130, { job: 0.06, between: 0.06 });
      scene.pass(5);
      return share;
    });
    expect(shares.reduce((sum, share) => sum + share) / shares.length).toBeGreaterThan(0.9);
  });

  it('stops within two cycles when the machine becomes crowded', () => {
    const scene = new Scene();
    scene.effect = 0.8;
    scene.calls(5_000, { between: 0.1 });
    scene.effect = 1.5;
    scene.calls(1_024, { between: 0.1 });
    expect(scene.calls(5_000, { between: 0.1 })).toBeLessThan(0.07);
  });

  it('sleeps 0.3 ms after the last job has begun or ended, whatever came before', () => {
    const step = fc.tuple(fc.boolean(), fc.constantFrom(0, 0.05, 0.1, 0.2, 0.29, 0.31, 5));
    fc.assert(
      fc.property(fc.array(step, { size: 'medium' }), (steps) => {
        const scene = new Scene();
        scene.calls(100);
        let jobs = 0;
        for (const [ends, ms] of steps) {
          if (ends && jobs > 0) scene.polling.ended();
          else scene.polling.began();
          jobs += ends && jobs > 0 ? -1 : 1;
          scene.pass(ms);
        }
        expect(scene.pass(100)).toBeLessThanOrEqual(0.3 + 2 * turnMs);
      }),
    );
  });
});
