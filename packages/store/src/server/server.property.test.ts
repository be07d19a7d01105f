import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { rounds, seededEntropy, virtualClock } from '@muster/rexi/testing';
import { StoreError } from '../errors.ts';
import { pattern, same } from '../testing/pattern.ts';
import { CallHandler } from './call-handler.ts';
import { memoryPorts } from '../../test/memory-port.ts';
import { ServerConnector } from './server-connector.ts';

/** What must be under a key, and who has it. Times are those of the virtual clock. */
interface Known {
  readonly bytes: Uint8Array;
  readonly home: string;
  owner: { token: string; until: number } | undefined;
  borrows: { token: string; until: number }[];
  lease: string | undefined;
}

/** Two servers, a client of each, and a plain Map beside them that says what must be so. */
class World {
  readonly clock = virtualClock();
  readonly desks = new Map<string, CallHandler>();
  readonly map = new Map<string, Known>();
  readonly gone: string[] = [];
  readonly leases = new Map<string, { until: number; at: number }>();
  readonly homes: string[] = [];
  readonly clients: ServerConnector[] = [];
  #count = 0;

  constructor() {
    for (const at of [0, 1]) this.start(at);
  }

  /** A server in the place of another one, if there was one: with a new instance, and none of its objects. */
  start(at: number): void {
    const instance = (this.#count += 1).toString(16).padStart(16, '0');
    const fetch = (key: string): Promise<Uint8Array> =>
      this.clients[at]?.fetch(key) ?? Promise.reject(new Error('none'));
    this.desks.set(instance, new CallHandler({ budget: 2 ** 30, whenFull: 'refuse', clock: this.clock, fetch }));
    this.homes[at] = instance;
    this.clients[at] = new ServerConnector({
      config: { kind: 'test', name: 'server' },
      largest: 2 ** 20,
      clock: this.clock,
      entropy: seededEntropy(`client ${this.#count}`),
      ports: memoryPorts(this.desks, instance),
    });
  }

  kill(at: number): void {
    const home = this.homes[at] ?? '';
    this.desks.get(home)?.close();
    this.desks.delete(home);
    for (const [key, known] of this.map) if (known.home === home) this.goes(key);
    for (const [lease, { at: place }] of this.leases) if (place === at) this.leases.delete(lease);
    this.start(at);
  }

  /** What ends by itself by now: borrows, owners who died, leases. */
  settle(): void {
    const now = this.clock.now();
    for (const known of this.map.values()) known.borrows = known.borrows.filter(({ until }) => until > now);
    for (const [key, { owner, borrows }] of this.map) {
      if (owner && owner.until <= now && borrows.length === 0) this.goes(key);
    }
    for (const [lease, { until }] of this.leases) if (until <= now) this.end(lease);
  }

  end(lease: string): void {
    this.leases.delete(lease);
    for (const [key, known] of this.map) {
      if (known.lease !== lease) continue;
      known.lease = undefined;
      if (known.owner === undefined) this.goes(key);
    }
  }

  goes(key: string): void {
    this.map.delete(key);
    this.gone.push(key);
  }
}

/** The code of the error that a call ends with, or undefined. */
async function codeOf(call: Promise<unknown>): Promise<string | undefined> {
  try {
    await call;
    return undefined;
  } catch (error) {
    if (error instanceof StoreError) return error.code;
    throw error;
  }
}

interface Step {
  readonly what: (typeof steps)[number];
  /** Which client. */
  readonly at: number;
  /** Which object, lease, size or time. */
  readonly pick: number;
}

const keyless = ['put', 'put', 'keep', 'keep', 'lease', 'leased', 'extend', 'end', 'pass', 'pass', 'kill'] as const;
const keyed = ['evict', 'drop', 'own', 'release', 'move', 'borrow', 'return', 'update', 'clone'] as const;
const steps = [...keyless, ...keyed];

/** One step on the servers and on the Map; what the Map says will happen is what has to happen. */
async function perform(world: World, { what, at, pick }: Step): Promise<void> {
  const client = world.clients[at] as ServerConnector;
  const home = world.homes[at] ?? '';
  const now = world.clock.now();
  const keys = [...world.map.keys()];
  const key = keys[pick % Math.max(1, keys.length)];
  const known = key === undefined ? undefined : world.map.get(key);
  const bytes = pattern(pick % 300);
  const add = (made: string, more: Partial<Known> = {}): void =>
    void world.map.set(made, { bytes, home, owner: undefined, borrows: [], lease: undefined, ...more });
  const lease = [...world.leases].find(([, place]) => place.at === at)?.[0];
  const isOwned = known?.owner !== undefined && known.owner.until > now;
  const owner = known?.owner?.token ?? 'nobody-has-this-token-';
  const asOwner = isOwned ? (known.borrows.length > 0 ? 'borrowed' : undefined) : 'not_owner';
  switch (what) {
    case 'put':
      return add(await client.put(bytes));
    case 'keep': {
      const token = client.newToken();
      const ms = pick % 3 === 0 ? undefined : 100 + (pick % 200);
      const made = await client.keep(bytes, { owner: token, ownerMs: ms });
      return add(made, { owner: { token, until: ms === undefined ? Infinity : now + ms } });
    }
    case 'lease': {
      const ms = 50 + (pick % 300);
      world.leases.set(await client.lease(ms), { until: now + ms, at });
      return;
    }
    case 'leased':
      if (lease !== undefined) add(await client.keep(bytes, { lease }), { lease });
      return;
    case 'extend':
      if (lease === undefined) return;
      await client.extend(lease, 100 + (pick % 100));
      world.leases.set(lease, { until: now + 100 + (pick % 100), at });
      return;
    case 'end':
      if (lease === undefined) return;
      await client.end(lease);
      return world.end(lease);
    case 'pass':
      await world.clock.pass(pick % 150);
      return world.settle();
    case 'kill':
      if (pick % 4 === 0) world.kill(at);
      return;
  }
  if (key === undefined || known === undefined) return;
  switch (what) {
    case 'evict':
      expect(await codeOf(client.evict(key))).toBe(known.owner ? 'not_owner' : undefined);
      return known.owner ? undefined : world.goes(key);
    case 'drop':
      expect(await codeOf(client.drop(key, owner))).toBe(asOwner);
      return asOwner === undefined ? world.goes(key) : undefined;
    case 'own': {
      const token = client.newToken();
      expect(await codeOf(client.own(key, token))).toBe(known.owner ? 'not_owner' : undefined);
      known.owner ??= { token, until: Infinity };
      return;
    }
    case 'release':
      expect(await codeOf(client.release(key, owner))).toBe(asOwner);
      if (asOwner === undefined) known.owner = undefined;
      return;
    case 'move': {
      const to = client.newToken();
      expect(await codeOf(client.move(key, owner, to, { ms: 200 }))).toBe(asOwner);
      if (asOwner !== undefined) return;
      known.owner = { token: to, until: now + 200 };
      expect(await codeOf(client.drop(key, owner))).toBe('not_owner');
      return;
    }
    case 'borrow': {
      if (!isOwned) return;
      const token = await client.borrow(key, owner, { ms: 80 });
      known.borrows.push({ token, until: now + 80 });
      return;
    }
    case 'return': {
      const borrow = known.borrows.pop();
      if (borrow) await client.giveBack(key, borrow.token);
      return world.settle();
    }
    case 'update':
      expect(await codeOf(client.update(key, owner, bytes))).toBe(asOwner);
      if (asOwner === undefined) world.map.set(key, { ...known, bytes });
      return;
    case 'clone':
      return add(await client.clone(key), { bytes: known.bytes });
  }
}

/** Every client sees what the Map says, and every server has as many objects as there are in it: none is left over. */
async function agree(world: World): Promise<void> {
  for (const client of world.clients) {
    const [key] = world.map.keys();
    if (key !== undefined) expect(same(await client.get(key), world.map.get(key)?.bytes ?? pattern(1))).toBe(true);
    const last = world.gone.at(-1);
    if (last !== undefined) expect(['missing', 'evicted', 'server_gone']).toContain(await codeOf(client.fetch(last)));
  }
  for (const [home, callHandler] of world.desks) {
    const alive = [...world.map.values()].filter((known) => known.home === home);
    expect(callHandler.stats().objects).toBe(alive.length);
    expect(callHandler.stats().owned).toBe(
      alive.filter(({ owner }) => owner && owner.until > world.clock.now()).length,
    );
    expect(callHandler.stats().borrows).toBe(alive.reduce((sum, { borrows }) => sum + borrows.length, 0));
  }
}

describe('two clients of two servers', () => {
  it('agree with a plain Map after any operations and kills, and only owned objects exist', async () => {
    const step = fc.record({
      what: fc.constantFrom(...steps),
      at: fc.nat(1),
      pick: fc.nat(10_000),
    });
    await fc.assert(
      fc.asyncProperty(fc.array(step, { minLength: 60, maxLength: 120, size: 'max' }), async (all) => {
        const world = new World();
        for (const one of all) {
          await perform(world, one);
          await agree(world);
        }
        for (const at of [0, 1]) world.kill(at);
        await agree(world);
        await world.clock.pass(1_000);
        expect(world.clock.waiting).toBe(0);
      }),
      { numRuns: rounds(5) },
    );
  });
});
