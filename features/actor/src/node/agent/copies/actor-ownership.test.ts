import { virtualClock } from '@muster/base/testing';
import type { Log } from '@muster/log';
import { memoryLogs } from '@muster/log';
import { describe, expect, it } from 'vitest';
import type { JobView } from '../../../../../../packages/worker/src/contract/views.ts';
import { DeadlockDetector } from './deadlock-detector.ts';
import type { OwnershipOptions } from './actor-ownership.ts';
import { ActorOwnership } from './actor-ownership.ts';
import { Membership } from './membership.ts';

const keys = Array.from({ length: 24 }, (_, n) => `k${n}`);

function world() {
  const [clock, store, cut] = [virtualClock(), memoryLogs(), new Set<string>()];
  const events: string[] = [];
  const logOf = (address: string): Log =>
    new Proxy(store.open('copies'), {
      get(log, name: 'end') {
        if (cut.has(address)) throw new Error('The store is away.');
        return log[name]?.bind(log);
      },
    });
  const pass = async (time: number): Promise<void> => {
    for (let left = time; left > 0; left -= 50) {
      clock.advance(50);
      await new Promise(setImmediate);
    }
  };
  const start = async (address: string, handlers = ['read'], version?: number) => {
    const entryOf = (kind: string) => ({ actor: { kind, rules: { durable: kind === 'room', version } } });
    const jobs = new Map(handlers.map((name) => [`room.${name}`, entryOf('room')])).set('memo.read', entryOf('memo'));
    const common = { address, clock, wallClock: () => clock.now() };
    const deadlocks = new DeadlockDetector({ ...common, fail: (_job, { text }) => events.push(`${address}: ${text}`) });
    const ownership: ActorOwnership = new ActorOwnership({
      ...common,
      self: { version: 1, address, copy: address, node: 'n', ms: 7_000, pid: 1 },
      leaseMs: 5_000,
      works: true,
      plainActors: 'shared',
      executors: { jobs },
      logs: { store: async () => ({ open: () => logOf(address) }) },
      residents: { live: new Map(), inUse: () => new Set() },
      waits: () => deadlocks.waits,
      changed: () => deadlocks.check(ownership.membership.directory),
      note: (event: string) => events.push(`${address}: ${event}`),
      struckOff: () => events.push(`${address}: struck off`),
    } as unknown as OwnershipOptions);
    await pass(500);
    let id = 0;
    return {
      ownership,
      places: () =>
        new Set(
          keys
            .map((key) => ownership.destinationOf({ kind: 'room', key }))
            .map((place) => (place === 'here' ? address : Object.values(place).join())),
        ),
      call(from: string, to: string) {
        const job = { task: { id: (id += 1) }, isOver: false };
        deadlocks.add(job as unknown as JobView, `room/${from}`, `room/${to}`);
        return job;
      },
    };
  };
  /** A node of 0.5 joins. Its entries name no versions. */
  const startOld = async (address: string, handlers: readonly string[]): Promise<void> => {
    const claims = { kinds: ['room'], handlers: handlers.map((name) => `room.${name}`), keeps: [], waits: [] };
    const self = { version: 1, address, copy: address, node: 'n', ms: 7_000, pid: 1 };
    const callbacks = { hasEnded: () => false, claims: () => claims, waits: () => [], changed() {}, lapsed() {} };
    const open = async (): Promise<Log> => logOf(address);
    void new Membership({ ...callbacks, open, clock, wallClock: () => clock.now(), self, leaseMs: 5_000 });
    await pass(500);
  };
  return { cut, events, pass, start, startOld };
}

describe('A copy of a service', () => {
  it('sends nothing to its killed predecessor, and warns of no other copy, not even when it leaves', async () => {
    const { cut, events, pass, start } = world();
    await start('a');
    cut.add('a');
    const b = await start('b');
    expect(b.places()).toEqual(new Set(['move']));
    await pass(8_000);
    expect(b.places()).toEqual(new Set('b'));
    await b.ownership.membership.leave();
    expect(events.filter((event) => event.startsWith('b'))).toEqual([]);
  });

  it('lets no message into a plain actor without its lease, even if it knows of no other copy', async () => {
    const { cut, pass, start } = world();
    const { ownership } = await start('a');
    const place = (): unknown => ownership.destinationOf({ kind: 'memo', key: 'k' });
    cut.add('a');
    await pass(5_000);
    expect(place()).toEqual({ waitsFor: 'database' });
    cut.clear();
    await pass(2_000);
    expect(place()).toBe('here');
  });

  it('gives up its messages when it learns that it was struck off, and joins again', async () => {
    const { cut, events, pass, start } = world();
    const [, b] = [await start('a'), await start('b')];
    cut.add('b');
    await pass(9_000);
    cut.clear();
    await pass(1_000);
    expect(events).toContain('b: struck off');
    expect(b.places()).toEqual(new Set('ab'));
  });

  it('leaves the actors to copies with more handlers, in a deployment and in its rollback', async () => {
    const { pass, start } = world();
    const [a, b, c] = [await start('a'), await start('b', ['read', 'added']), await start('c')];
    for (const copy of [a, b, c]) expect(copy.places()).toEqual(new Set('b'));
    await b.ownership.membership.leave();
    await pass(500);
    expect(a.places()).toEqual(new Set('ac'));
  });

  it('leaves the actors to the highest version, although that has dropped a handler, and takes them back after it', async () => {
    const { pass, start } = world();
    const a = await start('a', ['read', 'dropped'], 2);
    const b = await start('b', ['read'], 3);
    const c = await start('c', ['read', 'dropped']);
    const d = await start('d', ['read'], 3);
    for (const copy of [a, b, c, d]) expect(copy.places()).toEqual(new Set('bd'));
    for (const copy of [b, d]) await copy.ownership.membership.leave();
    await pass(500);
    for (const copy of [a, c]) expect(copy.places()).toEqual(new Set('a'));
  });

  it('sends no message to a copy of 0.5, and takes its actors when that has ended', async () => {
    const { cut, pass, start, startOld } = world();
    const a = await start('a');
    await startOld('b', ['read']);
    expect(a.places()).toEqual(new Set(['a', 'upgrade']));
    cut.add('b');
    await pass(9_000);
    expect(a.places()).toEqual(new Set('a'));
  });

  it('starts no actor that the leaving of a third copy brings it, until the earlier home has heard of that', async () => {
    const { cut, pass, start } = world();
    const [, b, c] = [await start('a'), await start('b', ['read', 'one']), await start('c', ['read', 'other'])];
    expect(b.places()).toEqual(new Set('abc'));
    cut.add('a');
    await c.ownership.membership.leave();
    await pass(500);
    expect(b.places()).toEqual(new Set(['move']));
    cut.clear();
    await pass(500);
    expect(b.places()).toEqual(new Set('b'));
  });

  it('fails the newest call of a cycle through several copies, and none that only waits for long', async () => {
    const { events, pass, start } = world();
    const [a, b] = [await start('a'), await start('b')];
    events.length = 0;
    a.call('x', 'y');
    b.call('y', 'z');
    const ending = a.call('p', 'q');
    await pass(30_000);
    ending.isOver = true;
    b.call('q', 'p');
    await pass(5_000);
    expect(events).toEqual([]);
    b.call('z', 'x');
    await pass(5_000);
    expect(events).toEqual([expect.stringMatching(/^b: Deadlock.*room\/z → room\/x → room\/y → room\/z\./)]);
  });
});
