// The part of `connectorSuite` that checks that a connector loses no acknowledged object while its backend fails.

/* oxlint-disable no-restricted-globals -- time passes here as it does for users */
import assert from 'node:assert/strict';
import { setTimeout as pause } from 'node:timers/promises';
import type { Fault } from '@muster/base/testing';
import type { Connector } from '../connector.ts';
import { StoreError } from '../errors.ts';
import type { Owned } from './owned.ts';
import { pattern, same } from './pattern.ts';

/** The faults from which `connectorSuite` expects a connector to recover. */
export interface FaultOptions {
  /**
   * Opens a connector to its own store. Its calls should have a timeout of at most one second. Pass `report`, which receives outages, to
   * the connector.
   */
  readonly open: (report: (text: string) => void) => Promise<Connector> | Connector;
  /** Named after the behaviour of the backend, such as `falls silent`. */
  readonly faults: Readonly<Record<string, Fault>>;
  /** Duration of a fault in ms. Default: 300. */
  readonly lasts?: number | undefined;
}

/** Allowed errors of calls during a fault. */
const codes = new Set(['full', 'lost', 'timeout']);
/** Sizes below and above a packet, chunk and page. */
const sizes = [0, 300, 70_000, 300_000];
const workers = 4;

/** Uses a connector during a fault, and then checks all acknowledged objects. */
export async function survives(connector: Owned, fault: Fault, lasts: number, patience: number): Promise<void> {
  const patient = { timeout: patience };
  const before = await Promise.all(sizes.map((size) => connector.put(pattern(size), patient)));
  await fault.begin();
  try {
    const end = Date.now() + lasts;
    await Promise.all(Array.from({ length: workers }, (_, first) => work(connector, before, first, end)));
  } finally {
    await fault.end();
  }
  const late = Date.now() + patience;
  while ((await attempt(() => connector.put(pattern(10)))) === undefined) {
    assert.ok(Date.now() < late, `it does not work again within ${patience} ms`);
    await pause(5);
  }
  for (const [key, bytes] of connector.objects) {
    assert.ok(
      same(await connector.get(key, patient), bytes),
      `an acknowledged object of ${bytes.length} bytes is not intact`,
    );
  }
}

async function work(connector: Owned, before: readonly string[], first: number, end: number): Promise<void> {
  for (let n = first; Date.now() < end; n += 1) {
    const bytes = pattern(sizes[n % sizes.length] ?? 0);
    const put = await attempt(() => connector.put(bytes));
    const key = before[n % before.length] ?? '';
    const got = await attempt(async () => {
      // An unreadable object must not be reported as missing.
      assert.ok(same(await connector.get(key), connector.objects.get(key) ?? bytes), 'a wrong object was returned');
      return key;
    });
    if (put === undefined || got === undefined) await pause(5);
  }
}

/** Undefined: the call has failed with an allowed error. */
async function attempt(call: () => Promise<string>): Promise<string | undefined> {
  try {
    return await call();
  } catch (error) {
    if (error instanceof StoreError && codes.has(error.code)) return undefined;
    throw error;
  }
}
