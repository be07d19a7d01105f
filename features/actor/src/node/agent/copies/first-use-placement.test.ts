import { virtualClock } from '@muster/base/testing';
import { memoryLogs } from '@muster/log';
import { describe, expect, it } from 'vitest';
import type { OwnershipOptions } from './actor-ownership.ts';
import { ActorOwnership } from './actor-ownership.ts';

function world() {
  const [clock, store] = [virtualClock(), memoryLogs()];
  const pass = async (time: number, each: () => void = () => undefined): Promise<void> => {
    for (let left = time; left > 0; left -= 50) {
      each();
      clock.advance(50);
      await new Promise(setImmediate);
    }
  };
  const start = async (address: string, works = true) => {
    const live = new Map<string, object>();
    const ownership = new ActorOwnership({
      clock,
      wallClock: () => clock.now(),
      self: { version: 1, address, copy: address, node: 'n', ms: 7_000, pid: 1 },
      leaseMs: 5_000,
      works,
      executors: { jobs: new Map([['runs.hold', { actor: { kind: 'runs', rules: { durable: true, isOwn: true } } }]]) },
      logs: { store: async () => store },
      residents: { live, inUse: () => new Set(live.keys()) },
      waits: () => [],
      changed: () => undefined,
    } as unknown as OwnershipOptions);
    await pass(500);
    /** Returns where a message goes, and starts the actor if that is here. */
    const send = (key: string, running = 0): string => {
      const place = ownership.destinationOf({ kind: 'runs', key });
      if (place !== 'here') return Object.values(place).join();
      const name = `runs/${key}`;
      if (!live.has(name))
        live.set(name, { info: { running, waiting: 0 }, isLeaving: false, end: () => live.delete(name) });
      return address;
    };
    return { live, send };
  };
  return { pass, start };
}

describe('The owner of a run', () => {
  it('stays with the copy that was alone, when others join', async () => {
    const { pass, start } = world();
    const a = await start('a');
    const keys = Array.from({ length: 24 }, (_, n) => `k${n}`);
    for (const key of keys) expect(a.send(key, 1)).toBe('a');
    const b = await start('b');
    await pass(5_000, () => keys.forEach((key) => b.send(key)));
    expect(new Set(keys.map((key) => b.send(key)))).toEqual(new Set('a'));
    expect([a.live.size, b.live.size]).toEqual([24, 0]);
  });

  it('goes to a copy that does no work, and to the next user once it has ended there', async () => {
    const { pass, start } = world();
    const [web, worker] = [await start('web', false), await start('worker')];
    await pass(200, () => web.send('r'));
    expect([web.send('r'), worker.send('r')]).toEqual(['web', 'web']);
    web.live.clear();
    await pass(3_000);
    await pass(200, () => worker.send('r'));
    expect([web.send('r'), worker.send('r')]).toEqual(['worker', 'worker']);
  });

  it('starts in only one of the copies that ask at the same moment', async () => {
    const { pass, start } = world();
    const copies = [await start('a'), await start('b'), await start('c')];
    await pass(3_000, () => {
      for (const copy of copies) copy.send('r');
      expect(copies.filter(({ live }) => live.size > 0).length).toBeLessThanOrEqual(1);
    });
    expect(new Set(copies.map(({ send }) => send('r')))).toSatisfy((all: Set<string>) =>
      /^[abc]$/.test([...all].join()),
    );
  });

  it('ends early among very many idle ones, but not while its run is executed', async () => {
    const { pass, start } = world();
    const [a] = [await start('a'), await start('b')];
    await pass(200, () => {
      a.send('executed', 1);
      for (let n = 0; n < 500; n += 1) a.send(`done-${n}`);
    });
    expect(a.live.size).toBe(501);
    await pass(5_000);
    expect(a.live.size).toBe(200);
    expect(['executed', 'done-0', 'done-499'].map((key) => a.live.has(`runs/${key}`))).toEqual([true, false, true]);
  });
});
