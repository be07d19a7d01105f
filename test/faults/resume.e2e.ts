import type { Proxy } from '@muster/testkit/chaos';
import { equal } from 'node:assert/strict';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { lastWire, quiet, runners, sessionsOf } from '../harness/evidence.ts';
import { Lab } from '../harness/lab.ts';
import { failureOf, until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
let proxy: Proxy;
let node: Worker;

beforeAll(async () => {
  proxy = await lab.proxy();
  node = await lab.node('a', { proxy });
});
afterAll(() => lab.close());

// These mostly wait. Their nodes are up before any of them begins, so that no start delays a heartbeat.
describe.concurrent('A link that', () => {
  const [lasting, brief] = [{ lease: 60_000 }, { lease: 4_000 }];
  let nodes: Record<'up' | 'down' | 'away', { readonly own: Proxy; readonly b: Worker }>;

  beforeAll(async () => {
    const start = async (id: string, set: Record<string, number>) => {
      const own = await lab.proxy();
      return { own, b: await lab.node(id, { proxy: own, set }) };
    };
    const [up, down, away] = await Promise.all([start('up', lasting), start('down', lasting), start('away', brief)]);
    nodes = { up, down, away };
  });
  afterAll(() => quiet(lab));

  it.each(['up', 'down'] as const)('is half-open (%s) is found by silence and replaced', async (way) => {
    const { own, b } = nodes[way];
    const cluster = await lab.cluster([own.address], { constants: lasting });
    const states: string[] = [];
    cluster.on('node', ({ state }) => states.push(state));
    let next = 0;
    for await (const { i } of cluster.stream<{ i: number }>('count', { n: 60_000, size: 100 })) {
      equal(i, next);
      next += 1;
      if (i === 1_000) lastWire(own).blackHole(way);
    }
    expect(next).toBe(60_000);
    expect(states).toEqual(['suspect', 'up']);
    expect(b.lines('session-opened')).toHaveLength(1);
    await cluster.close();
    own.cut();
  });

  it('is away until the lease has ended: then there is a new session, under the same incarnation', async () => {
    const { own, b } = nodes.away;
    const cluster = await lab.cluster([own.address], { constants: brief });
    const { incarnation } = cluster;
    const ended = failureOf(cluster.stream('tick', { beat: lab.beat() }).toArray());
    await until('it runs', () => runners([b], incarnation).length > 0);
    let away = true;
    own.greet = (each) => void (away && each.cut());
    own.cut();
    expect((await ended).code).toBe('down');
    await until('its node has ended the session', () => b.lines('session-ended').length > 0);
    away = false;
    expect(await cluster.call('add', { a: 1, b: 2 })).toBe(3);
    expect(cluster.incarnation).toBe(incarnation);
    await cluster.close();
    own.cut();
  });
});

describe('What falls into the gap', () => {
  afterEach(async () => {
    proxy.greet = () => undefined;
    await quiet(lab);
  });

  it('holds: a kill arrives before what was under way, and the node that is left has nothing of it', async () => {
    const cluster = await lab.cluster([proxy.address]);
    const abort = new AbortController();
    const beat = lab.beat();
    const spun = failureOf(cluster.call('spin', { beat }, { signal: abort.signal }));
    await until('it spins', () => runners([node], cluster.incarnation).length > 0);
    let away = true;
    proxy.greet = (each) => void (away && each.cut());
    lastWire(proxy).cut();
    await until('its node is suspect', () => cluster.nodes()[0]?.state === 'suspect');
    abort.abort('not wanted');
    expect((await spun).code).toBe('cancelled');
    away = false;
    await until('the job is dead', () => runners([node], cluster.incarnation).length === 0);
    expect(await cluster.call('add', { a: 1, b: 2 })).toBe(3);
    expect(sessionsOf(node, cluster).opened).toBe(1);
    await cluster.close();
  });
});
