import { watchingInterruption } from '@muster/base';
import type { HandlerContext } from '../node/define/actor.ts';
import { actor } from '../node/define/actor.ts';
import { describe, expect, it } from 'vitest';
import { told } from '../../../../packages/coordinator/test/durable-scene.ts';
import { LivesScene } from '../../../../packages/coordinator/test/lives-scene.ts';
import type { Cluster } from '../../../../packages/muster/src/cluster/cluster.ts';

const apply = ({ lines }: { lines: unknown[] }, line: unknown): void => void lines.push(line);
const kinds = { 'stored state': { durable: true }, events: { durable: true, apply }, plain: {} };

/** A room on two nodes. */
async function started(options: object) {
  const scene = new LivesScene('a shared store');
  const room = actor({
    init: () => ({ lines: [] as unknown[] }),
    handlers: {
      async say({ lines }, line: unknown, ctx: HandlerContext<unknown>) {
        ctx.publish(line);
        if ('apply' in options) ctx.record(line);
        else lines.push(line);
        return ctx.node;
      },
      async flood(_, [from, count]: [number, number], ctx: HandlerContext) {
        for (let n = from; n < from + count; n += 1) ctx.publish({ n, text: 'x'.repeat(10_000) });
      },
      leak: async (_, bytes: number, ctx: HandlerContext) => ctx.publish(bytes ? 'x'.repeat(bytes) : () => 1),
    },
    ...options,
  });
  const jobs = { room };
  const connect = async () => (await scene.connect()) as unknown as Cluster<typeof jobs>;
  await scene.start(jobs);
  const cluster = await connect();
  const subscribe = (given = {}, of = cluster) => scene.world.run(of.actors.room.subscribe('lobby', given));
  /** What the subscription gives from now on, and how it ends. */
  const heard = (subscription: Awaited<ReturnType<typeof subscribe>>): unknown[] => {
    const all: unknown[] = [];
    const read = async (): Promise<unknown> => {
      for await (const { message, missed } of subscription) all.push(missed ? { missed } : message);
      return 'ended';
    };
    void read()
      .catch(told)
      .then((end) => all.push(end));
    return all;
  };
  const lobby = cluster.actors.room('lobby');
  const say = async (line: unknown) => (await scene.outcome(lobby.say(line))) as string;
  const nodeOf = (id: string) => scene.world.nodes.get(id) as Awaited<ReturnType<LivesScene['node']>>;
  const restart = (id: string) =>
    scene.world.node(id, {}, { module: jobs, logs: scene.shared.store, listen: nodeOf(id).address });
  return { scene, restart, cluster, connect, lobby, say, subscribe, heard, nodeOf };
}

describe.each(Object.entries(kinds))('A subscriber of an actor with %s', (name, options) => {
  it('gets each later message once and in order while the actor moves, and does not delay the drain', async () => {
    const { scene, restart, say, subscribe, heard, nodeOf } = await started(options);
    await say('before');
    const all = heard(await subscribe());
    const nodes = new Set<string>();
    for (let n = 0; n < 30; n += 10) {
      const home = await say(n);
      await scene.pass(100);
      const began = scene.world.clock.now();
      nodes.add(home);
      const drained = nodeOf(home)
        .agent.drain(20_000)
        .then(() => scene.world.clock.now() - began);
      for (let more = 1; more < 10; more += 1) nodes.add(await say(n + more));
      expect(await scene.outcome(drained)).toBeLessThan(900);
      await scene.outcome(nodeOf(home).close());
      await restart(home);
      await scene.pass(10_000);
    }
    expect(nodes.size).toBe(2);
    const isCertain = (one: unknown): boolean => name !== 'plain' || typeof one === 'number';
    expect(all.filter(isCertain)).toEqual(Array.from({ length: 30 }, (_, n) => n));
  });

  it('goes on after a crash, and hears of a gap only if there may be one', async () => {
    const { scene, say, subscribe, heard, nodeOf } = await started(options);
    const all = heard(await subscribe());
    const home = await say(1);
    await scene.pass(100);
    await scene.outcome(nodeOf(home).crash());
    await scene.pass(20_000);
    await say(2);
    await scene.pass(100);
    expect(all).toEqual(name === 'plain' ? [1, { missed: Infinity }, 2] : [1, 2]);
  });

  it('holds up nobody if it is slow, and is told exactly how many messages it has missed', async () => {
    const { scene, lobby, subscribe, heard } = await started(options);
    const [slow, fast] = [await subscribe(), heard(await subscribe())];
    for (let n = 0; n < 2_000; n += 100) {
      await scene.outcome(lobby.flood([n, 100]));
      await scene.pass(100);
    }
    expect((fast as { n: number }[]).map(({ n }) => n)).toEqual(Array.from({ length: 2_000 }, (_, n) => n));
    const late = heard(slow) as { n?: number; missed?: number }[];
    await scene.pass(5_000);
    const at = late.findIndex(({ missed }) => missed);
    expect(late[at + 1]?.n).toBe(at + (late[at]?.missed ?? 0));
    expect(late.length - 1 + (late[at]?.missed ?? 0)).toBe(2_000);
  });
});

describe('A subscription', () => {
  const durable = { durable: true, onSubscribe: ({ lines }: { lines: unknown[] }) => lines };

  it('begins with what onSubscribe returns, but not again after a crash', async () => {
    const { scene, say, subscribe, heard, nodeOf } = await started(durable);
    await say(1);
    const all = heard(await subscribe());
    const home = await say(2);
    await scene.pass(100);
    await scene.outcome(nodeOf(home).crash());
    await scene.pass(20_000);
    await say(3);
    await scene.pass(100);
    expect(all).toEqual([1, 2, 3]);
  });

  it('counts what was lost with earlier runs of a durable actor, across their snapshots', async () => {
    const { scene, restart, lobby, say, subscribe, heard, nodeOf } = await started({ ...durable, snapshotMs: 100 });
    const slow = await subscribe();
    for (const from of [0, 500]) {
      await scene.outcome(lobby.flood([from, 499]));
      const home = await say('last');
      await scene.pass(200);
      await scene.outcome(nodeOf(home).crash());
      await restart(home);
      await scene.pass(20_000);
    }
    const all = heard(slow) as { missed?: number }[];
    await scene.pass(5_000);
    expect(all.at(-1)?.missed).toBe(1_000 - (all.length - 1));
  });

  it('gets no message whose change was not saved', async () => {
    const { scene, lobby, say, subscribe, heard } = await started(durable);
    const all = heard(await subscribe());
    await say(1);
    scene.shared.hang('room/');
    const lost = lobby.say(2).catch(told);
    await scene.pass(500);
    scene.shared.resume('lost');
    expect(await scene.outcome(lost)).toMatch(/^executor_lost/);
    await scene.pass(20_000);
    await say(3);
    await scene.pass(100);
    expect(all).toEqual([1, 3]);
  });

  it('ends with its loop, its signal, the shutdown of its cluster and the deletion of its actor', async () => {
    const { scene, cluster, connect, say, subscribe, heard } = await started({ ...durable, limits: { wall: 50 } });
    const [other, controller] = [await connect(), new AbortController()];
    const left = await subscribe();
    const all = [
      left,
      await subscribe({ signal: controller.signal }),
      await subscribe({}, other),
      await subscribe(),
    ].map(heard);
    await scene.pass(60_000);
    expect(scene.world.jobs).toHaveLength(4);
    await left.return();
    controller.abort();
    expect(await scene.outcome(other.shutdown())).toBe(true);
    await say(1);
    expect(scene.world.jobs).toHaveLength(1);
    await scene.outcome(cluster.actor('room', 'lobby').delete());
    await scene.pass(5_000);
    expect(all).toEqual([['ended'], [expect.stringMatching(/^cancelled/)], ['ended'], [1, 'ended']]);
    expect([scene.world.jobs, await scene.stored('room/')]).toEqual([[], {}]);
  });

  it('counts as interrupted by a shutdown, and not by the deletion of its actor', async () => {
    const { scene, cluster, connect, subscribe, heard } = await started(durable);
    const other = await connect();
    const interrupted: string[] = [];
    for (const [name, of] of Object.entries({ deleted: cluster, 'shut down': other })) {
      const subscription = await subscribe({}, of);
      watchingInterruption(
        () => heard(subscription),
        () => interrupted.push(name),
      );
    }
    await scene.outcome(other.shutdown());
    await scene.outcome(cluster.actor('room', 'lobby').delete());
    await scene.pass(5_000);
    expect(interrupted).toEqual(['shut down']);
  });

  it('refuses what is wrong at once', async () => {
    const { scene, cluster, lobby, subscribe } = await started({ durable: true, onSubscribe: () => 'text' });
    const { hall } = cluster.actors as unknown as { hall: typeof cluster.actors.room };
    expect(await scene.outcome(hall.subscribe('lobby'))).toMatch(/^unknown_job: Unknown actor "hall"/);
    await expect(subscribe({ timeout: 1 })).rejects.toMatchObject({ code: 'bad_options' });
    await expect(subscribe({ signal: 1 })).rejects.toMatchObject({ code: 'bad_options' });
    await expect(subscribe({ signal: AbortSignal.abort() })).rejects.toMatchObject({ code: 'cancelled' });
    await expect(subscribe()).rejects.toThrow('onSubscribe must return a list');
    expect(await scene.outcome(lobby.leak(0))).toMatch(/function/);
    expect(await scene.outcome(lobby.leak(2 ** 20))).toMatch(/at most 1048576 bytes/);
  });
});
