import { LogError } from '@muster/log';
import { describe, expect, it } from 'vitest';
import { ActivationLimiter } from './activation-limiter.ts';

/** Four starts in a line with two slots. `begun` ends those that have begun. */
function starts() {
  const line = new ActivationLimiter(2);
  const begun: ((error?: Error) => void)[] = [];
  const work = (): Promise<void> =>
    new Promise((done, fail) => begun.push((error) => (error === undefined ? done() : fail(error))));
  const ends: unknown[] = [];
  const pass = (): void =>
    void line.pass(work, new AbortController().signal).then(
      () => ends.push('ok'),
      (error: LogError) => ends.push(error.code),
    );
  for (let n = 0; n < 4; n += 1) pass();
  return { begun, ends, pass };
}

const settled = (): Promise<void> => new Promise((done) => setImmediate(done));

describe('The line of starting actors', () => {
  it('lets the next one begin when one has ended, also with an error that concerns it alone', async () => {
    const { begun, ends } = starts();
    expect(begun).toHaveLength(2);
    begun[0]?.(new LogError('conflict', {}));
    await settled();
    expect([begun.length, ends]).toEqual([3, ['conflict']]);
  });

  it('fails all that wait when the store is away, and none that comes later', async () => {
    const { begun, ends, pass } = starts();
    begun[0]?.(new LogError('unavailable', {}));
    await settled();
    expect(ends).toEqual(['unavailable', 'unavailable', 'unavailable']);
    pass();
    pass();
    begun[1]?.();
    await settled();
    expect([begun.length, ends.length]).toEqual([4, 4]);
  });

  it('fails no other for one that got no answer while the store has answered', async () => {
    const { begun, ends } = starts();
    begun[0]?.();
    await settled();
    begun[1]?.(new LogError('unavailable', {}));
    await settled();
    expect([begun.length, ends]).toEqual([4, ['ok', 'unavailable']]);
  });
});
