import type { Cluster } from 'muster';
import { now } from '@muster/testkit/chaos';
import type { Proxy } from '@muster/testkit/chaos';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { lastWire, quiet, runners, tell } from '../harness/evidence.ts';
import { Lab } from '../harness/lab.ts';
import { failureOf, throughout, until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
let proxy: Proxy;
let node: Worker;

beforeAll(async () => {
  proxy = await lab.proxy();
  node = await lab.node('a', { proxy });
});
afterAll(() => lab.close());

describe('On a link of 10 Mbit/s, control passes data: a kill arrives within 1 s and the node is never suspect', () => {
  const rate = 1_250_000;
  afterEach(() => quiet(lab));

  /** A cluster whose node runs a job that only a kill can end, behind a link that is slow from then on. */
  async function holding(): Promise<{ cluster: Cluster; states: string[]; kill: () => Promise<number> }> {
    const cluster = await lab.cluster([proxy.address]);
    const states: string[] = [];
    const abort = new AbortController();
    const held = failureOf(cluster.call('hold', { beat: lab.beat() }, { signal: abort.signal }));
    const alive = (): number => runners([node], cluster.incarnation).filter((pid) => pid === holder).length;
    const line = await until('it runs', () => startOf('hold', cluster.incarnation));
    const holder = Number(line['pid']);
    lastWire(proxy).limit(rate);
    cluster.on('node', ({ state }) => states.push(state));
    const kill = async (): Promise<number> => {
      const since = now();
      abort.abort();
      await until('the job is dead', () => alive() === 0, 5_000);
      const ms = now() - since;
      expect((await held).code).toBe('cancelled');
      return ms;
    };
    return { cluster, states, kill };
  }

  function startOf(job: string, incarnation: string): Worker['history'][number] | undefined {
    return node.lines('start').find((line) => line['job'] === job && String(line['ref']).startsWith(incarnation));
  }

  it('behind 64 MiB of rows', async () => {
    const { cluster, states, kill } = await holding();
    const streams = Array.from({ length: 64 }, () => cluster.stream('count', { n: 1_000, size: 16_384 }));
    const read = streams.map((stream) => stream.toArray().catch(() => 0));
    const slow = lastWire(proxy);
    const passed = slow.passed('down');
    await throughout('the link is slow', 3_000, () => slow.passed('down') - passed < 4 * rate);
    expect(slow.passed('down') - passed).toBeGreaterThan(rate);
    const ms = await kill();
    tell('kill behind 64 MiB of rows', { ms: Math.round(ms), states: states.join(' ') || 'up' });
    expect(ms).toBeLessThan(1_000);
    expect(states).toEqual([]);
    await cluster.close();
    slow.cut();
    await Promise.all(read);
  });

  it('behind 64 MiB of casts, which never start', async () => {
    const { cluster, states, kill } = await holding();
    const bytes = new Uint8Array(11 << 20);
    const casts = Array.from({ length: 6 }, () => failureOf(cluster.call('size', { bytes })));
    const slow = lastWire(proxy);
    const passed = slow.passed('up');
    await throughout('the link is slow', 3_000, () => slow.passed('up') - passed < 4 * rate);
    expect(slow.passed('up') - passed).toBeGreaterThan(rate);
    const ms = await kill();
    tell('kill behind 64 MiB of casts', { ms: Math.round(ms), states: states.join(' ') || 'up' });
    expect(ms).toBeLessThan(1_000);
    expect(states).toEqual([]);
    expect(startOf('size', cluster.incarnation)).toBeUndefined();
    await cluster.close();
    slow.cut();
    expect((await Promise.all(casts)).map(({ code }) => code)).toEqual(Array(6).fill('closed'));
  });
});
