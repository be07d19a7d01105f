import { ClusterError, ValueCodec } from '@muster/rexi';
import type { Script } from '../../../../tools/testkit/src/scripted/script.ts';
import { describe, expect, it } from 'vitest';
import { jobsOf } from '../../../../packages/coordinator/test/in-process.ts';
import { up } from '../../../../packages/coordinator/test/up.ts';
import type { RequestTarget } from '../../../../packages/coordinator/src/request/request-spec.ts';
import { ClusterActors } from './cluster-actors.ts';
import { ActorLocationCache } from './placement/actor-location-cache.ts';
import type { PlainActor } from './typed-actor.ts';

interface Asked {
  readonly job: string;
  readonly args: unknown;
  readonly node: string | undefined;
  readonly target: RequestTarget;
  readonly signal: AbortSignal | undefined;
  readonly answer: (value: unknown) => void;
  readonly fail: (error: Error) => void;
}

/** Actors over nodes with the given states, and the messages that would be sent. */
function bench(...names: string[]) {
  const nodes = names.map((name) => ({
    name,
    address: `ws://${name}`,
    state: 'up',
    jobs: new Map([['index.add', false]]),
  }));
  const asked: Asked[] = [];
  const codec = new ValueCodec();
  let version = 0;
  const actors = new ClusterActors({
    nodes: () => ({
      all: nodes,
      version,
      now: Infinity,
      find: (name) => nodes.find((node) => node.name === name || node.address === name),
    }),
    codec: () => codec,
    value: (job, args, { signal }, target) =>
      new Promise((answer, fail) => {
        asked.push({ job, args, node: target.parts[0]?.nodes[0], target, signal, answer, fail });
        signal?.addEventListener('abort', () => fail(new ClusterError('cancelled', 'The caller cancelled.')));
      }),
    stream: () => {
      throw new Error('nothing is streamed here');
    },
  });
  const words = (): string[] => asked.map(({ job, node }) => `${job} at ${node}`);
  const become = (name: string, state: string): void => {
    for (const node of nodes) if (node.name === name) node.state = state;
    version += 1;
  };
  /** A node that was not reached yet. */
  const unname = (): void => {
    for (const node of nodes) Object.assign(node, { name: node.address, state: 'dialling' });
    version += 1;
  };
  const name = (): void => {
    for (const node of nodes) Object.assign(node, { name: node.address.slice(5), state: 'up' });
    version += 1;
  };
  return { actors, asked, words, become, unname, name };
}

const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Whether it may already be sent. */
async function mayGo({ target }: Asked): Promise<boolean> {
  let over = target.after === undefined;
  void target.after?.then(() => (over = true));
  await settle();
  return over;
}

describe('An actor whose node changes', () => {
  it.each(['draining', 'up'])(
    'is ended at its old node, which is %s, before the new one gets a message',
    async (state) => {
      const { actors, asked, words, become } = bench('a', 'b');
      const actor = actors.handle({ kind: 'index', key: 'k' });
      // It belongs to one of the two. Where both are up in the end, the other one is down at first.
      void actor.call('add', 1);
      const [home] = asked.map(({ node }) => node ?? '');
      const other = home === 'a' ? 'b' : 'a';
      const [from, to] = state === 'draining' ? [home as string, other] : [other, home as string];
      become(home as string, state === 'draining' ? 'draining' : 'dialling');
      asked.splice(0);
      void actor.call('add', 2);
      if (state === 'up') {
        // Its first node was lost, so there was nothing to hand over, and has returned.
        expect(words()).toEqual([`index.add at ${other}`]);
        asked.splice(0);
        become(home as string, 'up');
        void actor.call('add', 3);
      }
      expect(words()).toEqual([`index.$move at ${from}`, `index.add at ${to}`]);
      void actor.call('add', 4);
      const [move, first, second] = asked as [Asked, Asked, Asked];
      expect([await mayGo(first), await mayGo(second), move.target.isOrder]).toEqual([false, false, true]);
      move.answer({ reason: 'moved' });
      expect([await mayGo(first), await mayGo(second)]).toEqual([true, true]);
      void actor.call('add', 5);
      expect([words().length, await mayGo(asked[3] as Asked)]).toEqual([4, true]);
    },
  );

  it('does not wait for an old node that is lost meanwhile', async () => {
    const { actors, asked, become } = bench('a', 'b');
    const actor = actors.handle({ kind: 'index', key: 'k' });
    void actor.call('add', 1);
    become(asked[0]?.node ?? '', 'draining');
    void actor.call('add', 2);
    asked[1]?.fail(new ClusterError('down', 'The session with the node was lost.'));
    expect(await mayGo(asked[2] as Asked)).toBe(true);
  });

  it('is ended at the node that an early message chose by address, unless it is the same node', () => {
    const { actors, asked, words, unname, name } = bench('a', 'b');
    const keys = Array.from({ length: 16 }, (_, i) => `k${i}`);
    const call = (key: string): string[] => {
      asked.splice(0);
      void actors.handle({ kind: 'index', key }).call('add');
      return words();
    };
    unname();
    const first = keys.map((key) => call(key)[0]?.slice('index.add at ws://'.length));
    name();
    const moved = keys.filter((key, i) => {
      const then = call(key);
      const home = then.at(-1)?.slice('index.add at '.length);
      expect(then.slice(0, -1)).toEqual(home === first[i] ? [] : [`index.$move at ${first[i]}`]);
      return then.length > 1;
    });
    expect(moved.length).toBeGreaterThan(0);
    expect(moved.length).toBeLessThan(keys.length);
  });

  it('stays at its pinned node', async () => {
    const { actors, words, become } = bench('a', 'b');
    const actor = actors.handle({ kind: 'index', key: 'k', node: 'a' });
    void actor.call('add', 1);
    become('a', 'draining');
    void actor.call('add', 2);
    expect(words()).toEqual(['index.add at a', 'index.add at a']);
  });
});

describe('Monitoring an actor', () => {
  it('reports the end that its node has sent', async () => {
    const { actors, asked } = bench('a');
    const monitor = actors.handle({ kind: 'index', key: 'k' }).monitor();
    asked[0]?.answer({ reason: 'crashed', cause: 'boom' });
    expect([asked[0]?.job, await monitor.down]).toEqual(['index.$down', { reason: 'crashed', cause: 'boom' }]);
  });

  it('reports that the node was lost, or that the monitor was closed', async () => {
    const { actors, asked } = bench('a');
    const lost = actors.handle({ kind: 'index', key: 'k' }).monitor();
    asked[0]?.fail(new ClusterError('down', 'The session with the node was lost.'));
    expect(await lost.down).toEqual({ reason: 'unreachable', cause: 'The session with the node was lost.' });
    const left = actors.handle({ kind: 'index', key: 'k' }).monitor();
    await left.close();
    expect([await left.down, asked[1]?.signal?.aborted]).toEqual([{ reason: 'unmonitored' }, true]);
  });
});

describe('The link of two actors', () => {
  const linked = () => {
    const world = bench('a', 'b');
    const [one, other] = ['1', '2'].map((key) => world.actors.handle({ kind: 'index', key }));
    const link = (one as PlainActor).link(other as PlainActor);
    const [first, second] = world.asked as [Asked, Asked];
    return { ...world, link, first, second };
  };

  it('reports the end of one actor to the other, even if it is closed meanwhile', async () => {
    const { asked, link, first, second } = linked();
    expect([first.job, first.args, second.args]).toEqual([
      'index.$link',
      { kind: 'index', key: '2' },
      { kind: 'index', key: '1' },
    ]);
    first.answer({ reason: 'crashed', cause: 'boom' });
    const end = { kind: 'index', key: '1', reason: 'crashed', cause: 'boom' };
    expect(await link.down).toEqual(end);
    const closing = link.close();
    await settle();
    const [, , exit] = asked as [Asked, Asked, Asked];
    expect([exit.job, exit.node, exit.args, second.signal?.aborted]).toEqual(['index.$exit', second.node, end, false]);
    exit.answer({ reason: 'told' });
    await closing;
    expect(asked).toHaveLength(3);
  });

  it("reports that the other actor's state is unknown if its node is lost", async () => {
    const { asked, link, second } = linked();
    second.fail(new ClusterError('down', 'The session with the node was lost.'));
    const end = { kind: 'index', key: '2', reason: 'unreachable', cause: 'The session with the node was lost.' };
    expect([await link.down, asked[2]?.args]).toEqual([end, end]);
  });

  it('with an unknown kind ends neither, and says so', async () => {
    const { asked, link, first, second } = linked();
    first.fail(new ClusterError('unknown_job', 'Unknown actor "index"; the node\'s actors: none.'));
    expect(await link.down).toMatchObject({
      reason: 'none',
      cause: expect.stringContaining("the node's actors: none") as string,
    });
    await settle();
    expect([second.signal?.aborted, asked.length]).toEqual([true, 2]);
  });

  it('ends neither if it is closed', async () => {
    const { asked, link, first, second } = linked();
    await link.close();
    expect([(await link.down).reason, first.signal?.aborted, second.signal?.aborted, asked.length]).toEqual([
      'unlinked',
      true,
      true,
      2,
    ]);
  });

  it('requires two actors of the same cluster', () => {
    const { actors } = bench('a');
    const actor = actors.handle({ kind: 'index', key: '1' });
    const stranger = bench('a').actors.handle({ kind: 'index', key: '2' });
    for (const other of [actor, stranger, {} as PlainActor])
      expect(() => actor.link(other)).toThrow(/another actor of the same cluster/);
  });
});

describe('The messages of actors', () => {
  const rules = {
    isolation: 'exclusive',
    size: 10,
    overflow: 'reject',
    policy: 'permanent',
    maxRestarts: 3,
    withinMs: 5_000,
    waiting: 'keep',
    throws: 'reply',
    idleMs: 10_000,
    startMs: 1_000,
    stopMs: 1_000,
    snapshotMs: 0,
    wallMs: 0,
    traps: false,
    durable: false,
  } as const;
  const scripts = (id: string): Record<string, Script> => ({
    ...jobsOf(id),
    index: { isolation: 'shared', steps: [{ do: 'hang' }] },
    'index.add': { actor: { kind: 'index', concurrent: false, rules }, steps: [{ do: 'end', value: id }] },
  });

  it('go to the next node if the draining one refuses them', async () => {
    const { world, cluster } = await up(['w1', 'w2'], { scripts });
    void world.nodes.get('w1')?.agent.drain(30_000); // No coordinator was informed yet.
    const homes = ['1', '2', '3', '4', '5', '6'].map((key) => cluster.actor('index', key).call('add'));
    const pinned = world.failure(cluster.actor('index', '7', { node: 'w1' }).call('add'));
    expect(new Set(await world.run(Promise.all(homes)))).toEqual(new Set(['w2']));
    expect(await pinned).toBe('maintenance');
  });

  it('run in the order in which they were sent, whatever their size', async () => {
    const { world, cluster } = await up(['w1'], { scripts });
    const actor = cluster.actor('index', 'k');
    const answered: number[] = [];
    const send = (bytes: number): Promise<unknown> =>
      actor.call('add', 'x'.repeat(bytes)).then(() => answered.push(bytes));
    await world.run(Promise.all([100_000, 1, 20_000, 2].map(send)));
    expect(answered).toEqual([100_000, 1, 20_000, 2]);
  });

  it('that monitor do not occupy request slots, however many and however long', async () => {
    const { world, cluster } = await up(['w1'], { scripts, admission: { running: 1, waiting: 10 } });
    const actor = cluster.actor('index', 'k');
    expect(await world.run(actor.call('add'))).toBe('w1');
    const monitors = [actor.monitor(), actor.monitor()];
    await world.clock.pass(100);
    expect(await world.run(cluster.call('answer', undefined, { timeout: 5_000 }))).toBe(42);
    expect(await world.run(Promise.all(monitors.map(({ down }) => down)))).toEqual([
      { reason: 'idle' },
      { reason: 'idle' },
    ]);
  });

  it('that took long do not make their node look slow', async () => {
    const { world, cluster } = await up(['w1'], { scripts });
    const actor = cluster.actor('index', 'k');
    await world.run(actor.monitor().down);
    await world.run(actor.call('add'));
    expect(await world.run(actor.monitor().down)).toEqual({ reason: 'idle' });
    expect(cluster.nodes().map(({ pace }) => pace)).toEqual([1]);
  });
});

it('use a limited memory of nodes, which forgets the least recently used actor', () => {
  const homes = new ActorLocationCache();
  const move = (actor: string, node: string) => homes.move(actor, { node, version: 1 })?.node;
  expect([move('first', 'a'), move('first', 'b')]).toEqual([undefined, 'a']);
  for (let n = 0; n < 65_535; n += 1) move(`actor ${n}`, 'a');
  move('first', 'b');
  move('one more', 'a');
  expect([move('actor 0', 'b'), move('first', 'a')]).toEqual([undefined, 'b']);
});

it('A message is sent again if another service is ending its actor, although this one knows no other node', async () => {
  const { actors, asked } = bench('a');
  void actors.handle({ kind: 'index', key: 'k' }).call('add');
  const refusal = new ClusterError('maintenance', 'The actor index/k is moving to another node.', { detail: 'moved' });
  expect(await asked[0]?.target.parts[0]?.follow?.(refusal)).toBe('a');
});

it.each([
  ['gets more time if it has come up meanwhile', 'up', 'none'],
  ['gets more time if it drains', 'draining', 'none'],
  ['counts as silent if it is still away', 'dialling', 'unknown'],
])('A connecting node that is slow to say whether it has a log %s', async (_, state, reason) => {
  const { actors, asked, become } = bench('a');
  become('a', 'dialling');
  const answers = actors.rosters.nodes.map((node) => actors.rosters.ask('where', { kind: 'index', key: 'k' }, node));
  become('a', state);
  asked[0]?.fail(new ClusterError('deadline', 'Too late.'));
  await settle();
  asked[1]?.answer({ reason: 'none' });
  expect(await Promise.all(answers)).toMatchObject([{ reason }]);
});
