import { virtualClock } from '@muster/base/testing';
import type { Log } from '@muster/log';
import { memoryLogs } from '@muster/log';
import { describe, expect, it } from 'vitest';
import { QueueLease } from './queue-lease.ts';

const ms = 1_000;

function world() {
  const [clock, store, cut] = [virtualClock(), memoryLogs(), new Set<string>()];
  const logOf = (address: string): Log =>
    new Proxy(store.open('claim'), {
      get(log, name: 'end') {
        if (cut.has(address)) throw new Error('The store is away.');
        return log[name]?.bind(log);
      },
    });
  const leaseOf = (address: string, copy = address, side = { secrets: ['old'], coordinators: 1 }): QueueLease =>
    new QueueLease({
      open: async () => logOf(address),
      self: { version: 1, copy, address, ms },
      side: () => side,
      clock,
      changed() {},
    });
  const pass = async (time: number): Promise<void> => {
    for (let left = time; left > 0; left -= 20) {
      clock.advance(20);
      await new Promise(setImmediate);
    }
  };
  return { store, cut, claimOf: leaseOf, pass };
}

describe('The lease of a queue', () => {
  it('stays with the first of two copies that start together, in a log that stays short', async () => {
    const { store, claimOf: leaseOf, pass } = world();
    const [a, b] = [leaseOf('a'), leaseOf('b')];
    await pass(20 * ms);
    await b.take();
    expect([a.owner, b.owner]).toMatchObject([{ term: 1 }, { term: 1, address: 'a' }]);
    let entries = 0;
    for await (const _ of store.open('claim').read()) entries += 1;
    expect(entries).toBeLessThan(40);
  });

  it.each([
    ['stays with its holder against an equal side with another secret', ['new'], 1, false],
    ['passes to a larger side with another secret', ['new'], 2, true],
    ['passes to a node that shares one of two secrets', ['new', 'old'], 1, true],
  ])('%s', async (_what, secrets, coordinators, passes) => {
    const { claimOf: leaseOf, pass } = world();
    const [a, b] = [leaseOf('a', 'listed'), leaseOf('b', 'listed', { secrets, coordinators })];
    await pass(ms);
    await b.take();
    await pass(2 * ms);
    expect([a.isMine, b.isMine]).toEqual([!passes, passes]);
  });

  it('passes from a node of 0.4, which names no side, to its peer', async () => {
    const { store, claimOf: leaseOf } = world();
    const owner = { version: 1, copy: 'listed', address: 'a', term: 1, ms };
    await store.open('claim').append([Buffer.from(JSON.stringify(owner))], { after: 0 });
    const b = leaseOf('b', 'listed');
    await b.take();
    expect(b.isMine).toBe(true);
  });

  it('passes on at once after a release, and to a node of the same copy that asks for it', async () => {
    const { claimOf: leaseOf, pass } = world();
    const [a, sibling, b] = [leaseOf('a'), leaseOf('a2', 'a'), leaseOf('b')];
    await pass(ms);
    await sibling.take();
    expect(sibling.isMine).toBe(true);
    await a.release();
    await sibling.release();
    await pass(ms / 2);
    expect(b.isMine).toBe(true);
  });

  it('is taken from a silent holder, who does not take it back', async () => {
    const { cut, claimOf: leaseOf, pass } = world();
    const [a, b] = [leaseOf('a'), leaseOf('b')];
    await pass(ms);
    cut.add('a');
    await pass(ms / 2);
    expect(b.isMine).toBe(false);
    await pass(2 * ms);
    cut.clear();
    await a.take();
    expect([a.isMine, b.isMine]).toEqual([false, true]);
  });

  it('stays with its holder through an outage of the store', async () => {
    const { cut, claimOf: leaseOf, pass } = world();
    const [, b] = [leaseOf('a'), leaseOf('b')];
    await pass(ms);
    cut.add('a').add('b');
    await pass(5 * ms);
    cut.delete('b');
    await pass(ms / 4);
    cut.clear();
    await pass(2 * ms);
    expect(b.owner).toMatchObject({ address: 'a', term: 1 });
  });
});
