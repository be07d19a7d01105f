import { CloseCode } from '@muster/rexi';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { processorTime } from '../../../test/processor-time.ts';
import { CastDeduplicator } from './cast-deduplicator.ts';

describe('the counters of a session', () => {
  it('rule 2: accept a counter once, and never below the highest one', () => {
    const counters = new CastDeduplicator();
    expect([3, 3, 2, 7, 5, 7].map((counter) => counters.cast(counter))).toEqual([
      'new',
      'duplicate',
      'duplicate',
      'new',
      'duplicate',
      'duplicate',
    ]);
    expect(counters.highest).toBe(7);
  });

  it('rule 3: match a kill above the highest counter with its later cast', () => {
    const counters = new CastDeduplicator();
    counters.cast(1);
    counters.killed(3);
    expect(counters.tombstones).toBe(1);
    expect(counters.cast(2)).toBe('new');
    expect(counters.cast(3)).toBe('killed');
    expect(counters.tombstones).toBe(0);
    expect(counters.cast(3)).toBe('duplicate');
  });

  it('rule 3: remove a tombstone when the counter passes it', () => {
    const counters = new CastDeduplicator();
    counters.killed(3);
    counters.killed(9);
    expect(counters.cast(5)).toBe('new');
    expect(counters.tombstones).toBe(1);
  });

  it('rule 3: are not slowed down by tombstones far ahead', () => {
    const counters = new CastDeduplicator();
    for (let i = 0; i < 65_536; i += 1) counters.killed(2 ** 40 + i);
    const since = processorTime();
    for (let counter = 1; counter <= 50_000; counter += 1) counters.cast(counter);
    // If each cast searched them all, this would take a minute.
    expect(processorTime() - since).toBeLessThan(2_000);
    expect(counters.tombstones).toBe(65_536);
  });

  it('rule 3: store nothing for a kill at or below the highest counter', () => {
    const counters = new CastDeduplicator();
    counters.cast(5);
    counters.killed(5);
    counters.killed(2);
    expect(counters.tombstones).toBe(0);
  });

  it('reject more tombstones than a correct coordinator can cause', () => {
    const counters = new CastDeduplicator();
    for (let counter = 1; counter <= 65_536; counter += 1) counters.killed(counter);
    counters.killed(65_536);
    expect(() => counters.killed(65_537)).toThrow(expect.objectContaining({ closeCode: CloseCode.badState }));
  });

  it('behave like a set of all received counters', () => {
    const step = fc.record({ kill: fc.boolean(), counter: fc.integer({ min: 1, max: 30 }) });
    fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const counters = new CastDeduplicator();
        const read: number[] = [0];
        const killed = new Set<number>();
        for (const { kill, counter } of steps) {
          const ahead = counter > Math.max(...read);
          if (kill) {
            if (ahead) killed.add(counter);
            counters.killed(counter);
          } else {
            expect(counters.cast(counter)).toBe(ahead ? (killed.has(counter) ? 'killed' : 'new') : 'duplicate');
            read.push(counter);
          }
          expect(counters.tombstones).toBe([...killed].filter((one) => one > Math.max(...read)).length);
        }
      }),
    );
  });
});
