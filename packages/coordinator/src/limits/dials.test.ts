import type { DialOptions, Link, Transport } from '@muster/rexi';
import { newIdentity } from '@muster/rexi';
import { seededEntropy } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import { Dials, maxDials, urgency } from './dials.ts';

/** A transport whose dials end when the test decides. */
class HeldDials {
  readonly begun: string[] = [];
  readonly #ends: (() => void)[] = [];

  readonly transport: Transport = {
    dial: (address) => {
      this.begun.push(address);
      return new Promise<Link>((_, reject) => this.#ends.push(() => reject(new Error(address))));
    },
    listen: () => Promise.reject(new Error('nobody listens here')),
  };

  async end(count: number): Promise<void> {
    for (const end of this.#ends.splice(0, count)) end();
    for (let turn = 0; turn < 10; turn += 1) await Promise.resolve();
  }
}

const identity = newIdentity('coordinator', 'c', seededEntropy('dials'));
const options: DialOptions = { identity, secret: new Uint8Array(32), timeout: 1_000 };

describe('Dials', () => {
  it('run 32 at a time, and sessions that wait for another link come first', async () => {
    const waiting = new HeldDials();
    const dials = new Dials(waiting.transport);
    const dial = (address: string, priority?: number): void =>
      void dials.dial(address, options, priority).catch(() => undefined);
    for (let i = 0; i < 100; i += 1) dial(`again ${i}`, urgency.again);
    dial('first');
    dial('resume', urgency.resume);
    await waiting.end(0);
    expect(waiting.begun).toHaveLength(maxDials);
    await waiting.end(2);
    expect(waiting.begun.slice(maxDials)).toEqual(['resume', 'first']);
  });

  it('that were cancelled in the queue never start', async () => {
    const waiting = new HeldDials();
    const dials = new Dials(waiting.transport);
    for (let i = 0; i < maxDials; i += 1) void dials.dial(`${i}`, options).catch(() => undefined);
    const stop = new AbortController();
    const late = dials.dial('late', { ...options, signal: stop.signal });
    stop.abort();
    await waiting.end(1);
    await expect(late).rejects.toMatchObject({ code: 'cancelled' });
    expect(waiting.begun).toHaveLength(maxDials);
  });
});
