// The conformance tests that every connector must pass, for Muster's connectors and those of users.
// Each function below `connectorSuite` registers one group of tests. Every test gets a new connector, wrapped in
// `Owned`, which records the objects that must exist afterwards.

import { refuseUnknown } from '@muster/base';
import type { Check } from './owned.ts';
import assert from 'node:assert/strict';
import type { Connector, ConnectorConfig } from '../connector.ts';
import { maxKeyBytes } from '../objects/object-key.ts';
import { openConnector } from '../connectors/open-connector.ts';
import { batchChecks } from './batch-checks.ts';
import { survives, type FaultOptions } from './faults.ts';
import { agreesWithMap } from './map-check.ts';
import { Owned } from './owned.ts';
import { pattern, same } from './pattern.ts';

/** The functions of a test runner, so that the suite depends on none. Those of vitest, jest and node:test fit. */
export interface TestTools {
  readonly describe: (name: string, body: () => void) => void;
  readonly it: (name: string, body: () => Promise<void>) => void;
}

type Open = () => Promise<Connector> | Connector;

/** Options of `connectorSuite`. */
export interface SuiteOptions {
  /** Opens a connector to an empty store. The suite closes it. */
  readonly open: Open;
  /** The same with space for 64 KiB but not for 1 MiB. Leave it out if the space cannot be limited. */
  readonly openSmall?: Open | undefined;
  /** Opens a connector from the result of `config()`. Default: `openConnector`, which knows all registered kinds. */
  readonly reopen?: ((config: ConnectorConfig) => Promise<Connector> | Connector) | undefined;
  /**
   * Counts the objects in the store of a connector by asking the store itself. After each test, the suite then checks that only owned
   * objects exist.
   */
  readonly count?: ((connector: Connector) => Promise<number> | number) | undefined;
  /**
   * Faults of the backend. The suite uses a connector during each fault, reads all acknowledged objects afterwards, and expects at most
   * one report. `FaultyProxy` has the faults of networks.
   */
  readonly faults?: FaultOptions | undefined;
  /** Time in ms after which cancelled uploads must have been removed. Default: 15 s. */
  readonly patience?: number | undefined;
  /** Seeds of the random sequences. Default: 1 to 5. */
  readonly seeds?: readonly number[] | undefined;
  /** Size of the largest batch, for slow servers. Default: 1000. */
  readonly batch?: number | undefined;
}

const KiB = 1024;
const defaultTimeout = 15_000;

/**
 * The requirements for every connector. Test a new one with
 *
 *     connectorSuite({ describe, it }, 'mine', { open: () => new MyConnector() });
 */
export function connectorSuite({ describe, it }: TestTools, name: string, options: SuiteOptions): void {
  refuseUnknown(
    options,
    ['open', 'openSmall', 'reopen', 'count', 'faults', 'patience', 'seeds', 'batch'],
    'connectorSuite',
  );
  const {
    open,
    openSmall,
    reopen = (config) => openConnector(config),
    seeds = [1, 2, 3, 4, 5],
    batch = 1000,
  } = options;
  const checkWith =
    (open: Open): Check =>
    (sentence, body) =>
      it(sentence, () => withConnector({ ...options, open }, body));
  describe(`${name} is a connector:`, () => {
    const check = checkWith(open);
    keepsBytes(check);
    makesKeys(check);
    evicts(check);
    batchChecks(check, batch);
    defers(check);
    ends(check);
    isRebuilt(check, reopen);
    for (const seed of seeds) {
      check(`agrees with a plain Map after any sequence of operations (seed ${seed})`, (connector) =>
        agreesWithMap(connector, seed),
      );
    }
    if (options.faults) recovers(it, options, options.faults);
    if (openSmall) refuses(checkWith(openSmall), options.patience ?? defaultTimeout);
  });
}

function keepsBytes(check: Check): void {
  check('returns the bytes that were put', async (connector) => {
    const key = await connector.put(pattern(1000));
    assert.ok(same(await connector.get(key), pattern(1000)));
    assert.equal(await connector.exists(key), true);
    assert.deepEqual(await connector.stat(key), { size: 1000 });
  });
  check('stores an empty object, which is not a missing one', async (connector) => {
    const key = await connector.put(new Uint8Array());
    assert.equal((await connector.get(key))?.length, 0);
    assert.equal(await connector.exists(key), true);
    assert.deepEqual(await connector.stat(key), { size: 0 });
  });
  check('stores a view without the rest of its buffer', async (connector) => {
    const key = await connector.put(pattern(1000).subarray(100, 200));
    assert.ok(same(await connector.get(key), pattern(1000).subarray(100, 200)));
  });
  check('stores bytes from memory that threads share', async (connector) => {
    const shared = new Uint8Array(new SharedArrayBuffer(1000));
    shared.set(pattern(1000));
    assert.ok(same(await connector.get(await connector.put(shared)), pattern(1000)));
  });
  check('stores objects of 1 MB and 9 MB', async (connector) => {
    for (const size of [KiB * KiB, Math.min(9 * KiB * KiB, connector.capabilities.largest)]) {
      const key = await connector.put(pattern(size));
      assert.ok(same(await connector.get(key), pattern(size)));
      assert.deepEqual(await connector.stat(key), { size });
    }
  });
  check('stores many objects at the same time', async (connector) => {
    const sizes = Array.from({ length: 64 }, (_, index) => index * 7);
    const keys = await Promise.all(sizes.map((size) => connector.put(pattern(size))));
    const found = await Promise.all(keys.map((key) => connector.get(key)));
    assert.deepEqual(
      found.map((bytes, index) => same(bytes, pattern(sizes[index] ?? -1))),
      sizes.map(() => true),
    );
  });
  check('returns bytes that later calls do not change', async (connector) => {
    const key = await connector.put(pattern(2000));
    const found = await connector.get(key);
    const other = await connector.put(new Uint8Array(2000).fill(1));
    await connector.get(other);
    await connector.evict(key);
    await connector.put(new Uint8Array(2000).fill(2));
    assert.ok(same(found, pattern(2000)));
  });
}

function makesKeys(check: Check): void {
  check('creates a new key each time, also for the same bytes', async (connector) => {
    assert.notEqual(await connector.put(pattern(10)), await connector.put(pattern(10)));
  });
  check(`creates keys of at most ${maxKeyBytes} printable ASCII characters`, async (connector) => {
    assert.match(await connector.put(pattern(10)), new RegExp(`^[!-~]{1,${maxKeyBytes}}$`));
  });
  check('has no object under a foreign key', async (connector) => {
    const key = await connector.put(pattern(10));
    for (const other of [
      'nothing-here',
      `${key}x`,
      key.slice(0, -1),
      key.replace(/.$/, '*'),
      '../x',
      '*',
      'constructor',
    ]) {
      assertNothing(await connector.get(other));
      assert.equal(await connector.exists(other), false);
      assert.equal(await connector.stat(other), undefined);
    }
  });
}

function evicts(check: Check): void {
  check('has no object under an evicted key, which can be evicted again without an error', async (connector) => {
    const key = await connector.put(pattern(10));
    await connector.evict(key);
    assertNothing(await connector.get(key));
    assert.equal(await connector.exists(key), false);
    await connector.evict(key);
  });
  check('evicts one object and no other', async (connector) => {
    const gone = await connector.put(pattern(10));
    const kept = await connector.put(pattern(20));
    await connector.evict(gone);
    for (const key of ['nothing-here', '*', `${kept.slice(0, -2)}*`]) await connector.evict(key);
    assert.ok(same(await connector.get(kept), pattern(20)));
  });
}

function defers(check: Check): void {
  check('stores an object under a key that was created before, if it supports that', async (connector) => {
    const { deferrable } = connector.capabilities;
    assert.equal(connector.defers(), deferrable);
    if (!deferrable) return;
    const [key, other] = [await connector.newKey(), await connector.newKey()];
    assert.notEqual(key, other);
    assertNothing(await connector.get(key));
    assert.equal(await connector.exists(key), false);
    await connector.set(key, pattern(10));
    assert.ok(same(await connector.get(key), pattern(10)));
    assert.equal(await connector.exists(other), false);
    await assert.rejects(connector.set('nothing-here', pattern(10)), { name: 'StoreError', code: 'bad_key' });
    await connector.evict(key);
    assert.equal(await connector.exists(key), false);
  });
  check(
    'finds an object by its name, and stores another one there after it was evicted, if it supports that',
    async (connector) => {
      const { inner } = connector;
      if (inner.keyFor === undefined) return;
      const [key, other] = [inner.keyFor('one of the suite'), inner.keyFor('another one')];
      assert.notEqual(key, other);
      assert.equal(inner.keyFor('one of the suite'), key);
      for (const bytes of [pattern(300_000), pattern(10)]) {
        await connector.set(key, bytes);
        assert.ok(same(await connector.get(key), bytes));
        assert.equal(await connector.exists(other), false);
        await connector.evict(key);
        assertNothing(await connector.get(key));
      }
    },
  );
}

function ends(check: Check): void {
  check('does nothing if a call is already cancelled', async (connector) => {
    const key = await connector.put(pattern(10));
    const signal = AbortSignal.abort(new Error('enough'));
    for (const call of callsOf(connector, key, { signal })) {
      await assert.rejects(call(), { name: 'StoreError', code: 'cancelled' });
    }
    assert.equal(await connector.exists(key), true);
  });
  check('leaves nothing behind if a put is cancelled while it runs', async (connector) => {
    const bytes = [pattern(300_000), pattern(300)];
    for (const put of [
      (signal: AbortSignal) => connector.inner.put(bytes[0] ?? pattern(1), { signal }),
      (signal: AbortSignal) => connector.inner.putBatch(bytes, { signal }),
    ]) {
      const controller = new AbortController();
      const putting = put(controller.signal);
      controller.abort();
      await assert.rejects(putting, { name: 'StoreError', code: 'cancelled' });
    }
  });
  check('fails a call at its timeout, with an explanation', async (connector) => {
    // A connector may be faster than the shortest timeout. It must have finished by then, or report the timeout.
    const puts = Array.from({ length: 20 }, () => connector.put(pattern(100_000), { timeout: 1 }));
    for (const put of await Promise.allSettled(puts)) {
      if (put.status === 'rejected') assert.equal((put.reason as { code: string }).code, 'timeout');
    }
  });
  check('can be closed twice, and rejects all calls afterwards', async (connector) => {
    const key = await connector.put(pattern(10));
    await connector.evict(key);
    await connector.close();
    await connector.close();
    for (const call of callsOf(connector, key, {})) {
      await assert.rejects(call(), { name: 'StoreError', code: 'closed' });
    }
  });
  check('finishes running calls when it is closed', async (connector) => {
    const putting = Promise.all(Array.from({ length: 8 }, (_, n) => connector.put(pattern(n * 1000))));
    await connector.close();
    assert.equal(new Set(await putting).size, 8);
    if (connector.capabilities.reach === 'instance') connector.objects.clear(); // They ended with it.
  });
}

/** One call of each kind. */
function callsOf(connector: Owned, key: string, options: { signal?: AbortSignal }): (() => Promise<unknown>)[] {
  const { inner } = connector;
  return [
    () => inner.put(pattern(10), options),
    () => inner.get(key, options),
    () => inner.exists(key, options),
    () => inner.stat(key, options),
    () => inner.evict(key, options),
    () => inner.putBatch([pattern(10)], options),
    () => inner.getBatch([key], options),
    ...(inner.newKey ? [() => connector.newKey(options), () => connector.set(key, pattern(10), options)] : []),
  ];
}

function isRebuilt(check: Check, reopen: NonNullable<SuiteOptions['reopen']>): void {
  check(
    'can be opened again from its config as JSON, and then finds earlier objects within its reach',
    async (connector) => {
      const key = await connector.put(pattern(100));
      const config = JSON.parse(JSON.stringify(connector.inner.config())) as ConnectorConfig;
      const other = await reopen(config);
      try {
        assert.deepEqual(other.capabilities, connector.capabilities);
        assert.deepEqual(JSON.parse(JSON.stringify(other.config())), config);
        const found = await other.get(key);
        if (connector.capabilities.reach === 'instance') return assertNothing(found);
        assert.ok(same(found, pattern(100)));
        await other.evict(key);
        connector.objects.delete(key);
        assert.equal(await connector.exists(key), false);
      } finally {
        await other.close();
      }
    },
  );
  check('closes without affecting others that use the same store', async (connector) => {
    if (connector.capabilities.reach === 'instance') return;
    const other = await reopen(connector.inner.config());
    const [mine, theirs] = [await connector.put(pattern(10)), connector.own(await other.put(pattern(20)), pattern(20))];
    await other.close();
    assert.ok(same(await connector.get(mine), pattern(10)));
    assert.ok(same(await connector.get(theirs), pattern(20)));
  });
}

function recovers(it: TestTools['it'], options: SuiteOptions, { open, faults, lasts = 300 }: FaultOptions): void {
  for (const [name, fault] of Object.entries(faults)) {
    it(`recovers when its backend ${name}, and keeps all acknowledged objects`, async () => {
      const reports: string[] = [];
      const opened = (): Promise<Connector> | Connector => open((text) => void reports.push(text));
      await withConnector({ ...options, open: opened }, (connector) =>
        survives(connector, fault, lasts, options.patience ?? defaultTimeout),
      );
      assert.ok(reports.length <= 1, `one outage is reported ${reports.length} times: ${reports.join(' ')}`);
    });
  }
}

function refuses(check: Check, patience: number): void {
  check('refuses an object that does not fit, keeps nothing of it, and loses no other', async (connector) => {
    const kept = await connector.put(pattern(16 * KiB));
    const [small, large] = await connector.putBatch([pattern(100), pattern(KiB * KiB)]);
    assert.equal(small?.ok, true);
    assert.equal(!large?.ok && large?.error.code, 'full');
    await assert.rejects(connector.put(pattern(KiB * KiB)), { name: 'StoreError', code: 'full' });
    assert.ok(same(await connector.get(kept), pattern(16 * KiB)));
    assert.ok(same(await connector.get(small.value), pattern(100)));
    await connector.evict(kept);
    await connector.evict(small.value);
    const next = await whenRoom(() => connector.put(pattern(60 * KiB)), patience);
    assert.ok(same(await connector.get(next), pattern(60 * KiB)));
  });
}

/** `assert.equal` would describe both values. For a large one, that takes gigabytes from Node 22 on. */
function assertNothing(found: Uint8Array | undefined): void {
  assert.ok(found === undefined, `expected nothing under the key; got ${found?.length} bytes`);
}

/** A server may free the memory of a refused object a moment later. */
async function whenRoom<T>(put: () => Promise<T>, patience: number): Promise<T> {
  const end = Date.now() + patience;
  for (;;) {
    try {
      return await put();
    } catch (error) {
      if (Date.now() > end) throw error;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }
}

async function withConnector(
  { open, count, patience = defaultTimeout }: SuiteOptions,
  body: (connector: Owned) => Promise<void>,
): Promise<void> {
  const connector = new Owned(await open());
  try {
    await body(connector);
    if (count) await connector.settles(count, patience);
  } finally {
    await connector.close();
  }
}
