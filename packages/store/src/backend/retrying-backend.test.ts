import { describe, expect, it } from 'vitest';
import { seededEntropy, virtualClock } from '@muster/rexi/testing';
import type { Backend } from './backend.ts';
import { BackendConnector } from './backend-connector.ts';

/** A server that may be away or silent, or lose what its objects are in. */
class Moody implements Backend {
  readonly isUnstoppable = true;
  state: 'away' | 'empty' | 'forbidden' | 'silent' | 'well' = 'well';
  objects = new Map<string, Uint8Array>();
  calls = 0;
  connections = 1;
  prepared = 0;

  async read(id: string): Promise<Uint8Array | undefined> {
    await this.#turn();
    return this.objects.get(id);
  }

  async write(id: string, bytes: Uint8Array): Promise<void> {
    await this.#turn();
    this.objects.set(id, bytes);
  }

  async size(id: string): Promise<number | undefined> {
    return (await this.read(id))?.length;
  }

  async remove(id: string): Promise<void> {
    await this.#turn();
    this.objects.delete(id);
  }

  async close(): Promise<void> {}

  isTemporary(error: unknown): boolean {
    return (error as Error).message === 'away';
  }

  isUnprepared(error: unknown): boolean {
    return (error as Error).message === 'empty';
  }

  async prepare(): Promise<void> {
    this.prepared += 1;
    this.state = 'well';
  }

  async reconnect(): Promise<void> {
    await this.#turn();
    this.connections += 1;
  }

  async #turn(): Promise<void> {
    this.calls += 1;
    await Promise.resolve();
    if (this.state === 'silent') await new Promise(() => {});
    if (this.state !== 'well') throw new Error(this.state);
  }
}

function setup(timeout?: number) {
  const clock = virtualClock();
  const backend = new Moody();
  const reports: string[] = [];
  const connector = new BackendConnector({
    backend,
    clock,
    entropy: seededEntropy(1),
    config: { kind: 'moody', name: 'it' },
    capabilities: { reach: 'machine', durable: true, largest: 1000 },
    timeout,
    report: (text) => reports.push(text),
  });
  const key = connector.keyFor('a name');
  /** What becomes of a call within so many milliseconds. */
  const within = async (ms: number, call: Promise<unknown>): Promise<string> => {
    const outcome = call.then(
      () => 'done',
      ({ code }: { code: string }) => code,
    );
    const late = clock.pass(ms).then(() => 'late');
    return Promise.race([outcome, late.then(async () => (await clock.settle(), 'late'))]);
  };
  return { clock, backend, connector, reports, key, within };
}

const bytes = new Uint8Array([1, 2, 3]);

describe('the calls of a backend', () => {
  it('survive a short absence of the server, alone and in batches', async () => {
    const { clock, backend, connector, reports, key } = setup();
    backend.state = 'away';
    const calls = Promise.all([connector.put(bytes), connector.get(key), connector.exists(key), connector.evict(key)]);
    const batches = Promise.all([connector.putBatch([bytes, bytes]), connector.getBatch([key])]);
    await clock.pass(1_000);
    backend.state = 'well';
    await clock.pass(2_000);
    expect((await calls).slice(1)).toEqual([undefined, false, undefined]);
    expect((await batches).flat().every(({ ok }) => ok)).toBe(true);
    expect([backend.objects.size, reports]).toEqual([3, []]);
  });

  it('fail at once if a server stays away, which is reported once, and work again when it returns', async () => {
    const { clock, backend, connector, reports, key, within } = setup();
    backend.state = 'away';
    expect(await within(7_000, connector.get(key))).toBe('lost');
    const { calls } = backend;
    expect(calls).toBe(8);
    for (let n = 0; n < 5; n += 1) expect(await within(0, connector.get(key))).toBe('lost');
    expect(backend.calls).toBe(calls + 5);
    expect(reports).toEqual([expect.stringContaining('"it" does not work: away')]);
    backend.state = 'well';
    expect(await within(0, connector.get(key))).toBe('done');
    await clock.pass(60_000);
    backend.state = 'forbidden';
    expect(await within(0, connector.get(key))).toBe('lost');
    expect(reports).toHaveLength(2);
  });

  it('report at their timeout why they were repeated', async () => {
    const { clock, backend, connector, key } = setup();
    backend.state = 'away';
    const failure = { code: 'timeout', key, detail: 'waited 500 ms; away', cause: new Error('away') };
    await Promise.all([expect(connector.get(key, { timeout: 500 })).rejects.toMatchObject(failure), clock.pass(500)]);
  });

  it('are not repeated after their timeout, when they could undo later calls', async () => {
    const { clock, backend, connector, key, within } = setup();
    backend.state = 'away';
    const calls = [connector.set(key, Uint8Array.of(9), { timeout: 300 }), connector.evict(key, { timeout: 300 })];
    expect(await Promise.all(calls.map((call) => within(300, call)))).toEqual(['timeout', 'timeout']);
    backend.state = 'well';
    await connector.set(key, bytes);
    await clock.pass(10_000);
    expect(await connector.get(key)).toEqual(bytes);
  });

  it('are not repeated after a permanent error', async () => {
    const { backend, connector, key, within } = setup();
    backend.state = 'forbidden';
    expect(await within(0, connector.get(key))).toBe('lost');
    expect(backend.calls).toBe(1);
  });

  it('restore a missing container of the objects once for all writes, but not for reads', async () => {
    const { backend, connector, key, within } = setup();
    backend.state = 'empty';
    expect(await within(0, connector.get(key))).toBe('lost');
    expect(backend.prepared).toBe(0);
    await Promise.all([connector.put(bytes), connector.set(key, bytes), connector.putBatch([bytes])]);
    expect([backend.prepared, backend.objects.size]).toEqual([1, 3]);
  });

  it('get another connection if a server was silent for the timeout of a call, and fail at once until then', async () => {
    const { clock, backend, connector, reports, key, within } = setup(1_000);
    await connector.get(key);
    await clock.pass(100_000);
    backend.state = 'silent';
    // Callers who wait for less time say nothing about the server.
    for (let n = 0; n < 9; n += 1) expect(await within(100, connector.get(key, { timeout: 100 }))).toBe('timeout');
    expect(backend.calls).toBe(10);
    expect(await within(1_000, connector.get(key))).toBe('timeout');
    expect(await within(0, connector.get(key))).toBe('lost');
    await clock.pass(5_000);
    expect(await within(0, connector.get(key))).toBe('lost');
    backend.state = 'well';
    await clock.pass(4_000);
    expect(await within(0, connector.get(key))).toBe('done');
    expect([backend.connections, reports.length]).toEqual([2, 1]);
  });
});
