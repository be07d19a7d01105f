import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Hedging, JobTimes } from './hedging.ts';

describe('The duration after which an attempt is slow', () => {
  it('is unknown until there are twenty answers', () => {
    const times = new JobTimes();
    for (let i = 1; i < 20; i += 1) times.add(5);
    expect(times.p95).toBeUndefined();
    times.add(5);
    expect(times.p95).toBe(5);
  });

  it('is the 95th percentile', () => {
    const times = new JobTimes();
    for (let i = 1; i <= 100; i += 1) times.add(101 - i);
    expect(times.p95).toBe(95);
  });

  it('adapts to new durations', () => {
    const times = new JobTimes();
    for (let i = 0; i < 600; i += 1) times.add(1_000);
    for (let i = 0; i < 512; i += 1) times.add(10);
    expect(times.p95).toBe(10);
  });

  it('is separate for each job, and the least recently used job is forgotten first', () => {
    const hedging = new Hedging();
    const [first, second] = ['first', 'second'].map((job) => hedging.of(job));
    for (let i = 0; i < 1_022; i += 1) hedging.of(`job ${i}`);
    expect(hedging.of('first')).toBe(first);
    hedging.of('one more');
    expect(hedging.of('first')).toBe(first);
    expect(hedging.of('second')).not.toBe(second);
  });
});

describe('Second attempts', () => {
  it('never exceed their share of the requests', () => {
    fc.assert(
      fc.property(
        fc.double({ min: 0, max: 1, noNaN: true }),
        fc.array(fc.boolean(), { maxLength: 400 }),
        (share, slow) => {
          const times = new JobTimes();
          let [asked, spent] = [0, 0];
          for (const isSlow of slow) {
            times.earn(share);
            asked += 1;
            if (isSlow && times.spend()) spent += 1;
            expect(spent).toBeLessThanOrEqual(asked * share + 1e-6);
          }
        },
      ),
    );
  });

  it('can only be saved up to a limit', () => {
    const times = new JobTimes();
    for (let i = 0; i < 10_000; i += 1) times.earn(0.05);
    let spent = 0;
    while (times.spend()) spent += 1;
    expect(spent).toBe(10);
  });
});
