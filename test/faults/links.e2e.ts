import { operate } from '@muster/coordinator';
import type { Proxy } from '@muster/testkit/chaos';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { lastBeat, lastWire, quiet, untilDead } from '../harness/evidence.ts';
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

describe('A kill that passes its cast', () => {
  afterEach(() => quiet(lab));

  it('over the guardian while the cast is held: the job never starts', async () => {
    const coordinator = lab.coordinator();
    const incarnation = await coordinator.connect({ ...lab.options([proxy.address]) });
    const beat = lab.beat();
    const held = lastWire(proxy);
    await until('the guardian has its link', () => proxy.of('guardian').length === 1);
    held.hold('up');
    await coordinator.begin('late', 'call', 'mark', { beat });
    const waiting = held.heldBytes('up');
    await until('the cast is on its way', () => held.heldBytes('up') > waiting + 60);
    coordinator.signal('SIGKILL');
    await until('the node has heard the fence', () =>
      node.lines('fence').some((line) => line['incarnation'] === incarnation),
    );
    held.release();
    await throughout(
      'nothing starts',
      500,
      () => !node.lines('start').some(({ ref }) => String(ref).startsWith(incarnation)),
    );
    expect(lastBeat(beat)).toBe(0);
  });
});

// These mostly wait. Their nodes are up before any of them begins, so that no start delays a heartbeat.
describe.concurrent('Links on which little passes:', () => {
  let silent: Record<'up' | 'down', { readonly own: Proxy; readonly b: Worker }>;
  let other: Worker;

  beforeAll(async () => {
    const start = async (id: string) => {
      const own = await lab.proxy();
      return { own, b: await lab.node(id, { proxy: own }) };
    };
    const [up, down, third] = await Promise.all([start('b-up'), start('b-down'), lab.node('other')]);
    [silent, other] = [{ up, down }, third];
  });
  afterAll(async () => {
    other.signal('SIGTERM');
    await other.gone('the other node');
    await quiet(lab);
  });

  it.each(['up', 'down'] as const)(
    'A link that is silent in the direction %s, and every link after it: the node is suspect, then its stream is down, and its job dead',
    async (direction) => {
      const { own, b } = silent[direction];
      const cluster = await lab.cluster([own.address]);
      const states: string[] = [];
      cluster.on('node', ({ state }) => states.push(state));
      const beat = lab.beat();
      const stream = cluster.stream('tick', { beat });
      await stream.next();
      for (const each of own.wires) each.blackHole(direction);
      own.greet = (each) => each.blackHole(direction);
      const ended = failureOf(stream.toArray());
      await untilDead({ workers: [b], incarnation: cluster.incarnation, beat });
      const { code } = await ended;
      expect(['down', 'lease_lost']).toContain(code);
      if (direction === 'down') expect(states).toContain('suspect');
      own.greet = () => undefined;
      await cluster.close();
      own.cut();
    },
  );

  it('Behind a load balancer that closes connections on which nothing passes, those of a service, its guardian, an observer and another node stay open: each has heartbeats', async () => {
    const cluster = await lab.cluster([proxy.address, other.address]);
    const observer = operate({ nodes: [proxy.address], secret: lab.secret });
    await observer.nodes();
    const ref = await cluster.call('bytes', { count: 100_000 }, { node: 'a', result: 'key' });
    expect(await cluster.call('fetched', { ref }, { node: 'other' })).toBe(100_000);
    const wires = proxy.wires.filter(({ open, role }) => open && role !== '');
    expect(new Set(wires.map(({ role }) => role))).toEqual(new Set(['coordinator', 'guardian', 'observer', 'peer']));
    const passed = (): number[] => wires.map((each) => each.passed('up') + each.passed('down'));
    for (let beats = 0; beats < 6; beats += 1) {
      const before = passed();
      await until('something has passed on each of them', () => passed().every((bytes, at) => bytes !== before[at]));
    }
    expect(wires.filter(({ open }) => !open)).toEqual([]);
    await observer.close();
    await cluster.close();
  });
});
