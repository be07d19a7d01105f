import { describe, expect, it } from 'vitest';
import { up } from '../../test/up.ts';

describe('A partial answer', () => {
  it.each(['scatter', 'reduce', 'all', 'broadcast'] as const)(
    'is an error where every job throws, so that a bug does not look like an empty result: %s',
    async (verb) => {
      const { world, cluster } = await up(['w1', 'w2']);
      const options = { over: 'nodes', partial: true, initial: 0, reduce: () => 0 } as const;
      const ask = {
        scatter: () => cluster.scatter('throws', undefined, { over: 'nodes', partial: true }).toArray(),
        reduce: () => cluster.reduce('throws', undefined, options),
        all: () => cluster.all('throws', undefined, { over: 'nodes', partial: true }),
        broadcast: () => cluster.broadcast('throws', undefined, { partial: true }),
      }[verb];
      const error = await world.run(Promise.resolve(ask()).catch((failure: unknown) => failure));
      expect(error).toMatchObject({ name: 'ScatterError', code: 'incomplete' });
      expect((error as { parts: unknown[] }).parts).toHaveLength(2);
    },
  );

  it('may have no row if another time may be better: the time was up, or no node could be reached', async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    const late = cluster.scatter('hang', undefined, { over: 'nodes', partial: true, timeout: 500 });
    expect(await world.run(late.toArray())).toEqual([]);
    expect(late.missing.map(({ error }) => error.code)).toEqual(['deadline', 'deadline']);
  });

  it('may have no row if a part has none', async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    const none = cluster.scatter('count', { count: 0 }, { over: 'nodes', partial: true });
    expect(await world.run(none.toArray())).toEqual([]);
  });
});

describe('The error of a call or stream that was cut short', () => {
  const aborted = AbortSignal.abort();
  it.each<[string, object, string]>([
    ['its time is up', { timeout: 500 }, 'deadline'],
    ['nothing was heard of it', { messageTimeout: 500 }, 'timeout'],
    ['its caller has cancelled before it began', { signal: aborted }, 'cancelled'],
  ])('has a reference whose end can be waited for: %s', async (_why, options, code) => {
    const { world, cluster } = await up(['w1']);
    const error = await world.run(cluster.call('deaf', undefined, options).catch((failure: unknown) => failure));
    expect(error).toMatchObject({ code, ref: expect.any(String) as string });
    await world.run(cluster.whenSurelyDead((error as { ref: string }).ref));
    expect(world.jobs).toEqual([]);
  });

  it('leaves the job its grace period while somebody waits for its end', async () => {
    const { world, cluster } = await up(['w1']);
    const failed = cluster.call('deaf', undefined, { timeout: 500 }).catch((failure: unknown) => failure);
    const dead = cluster.whenSurelyDead(((await world.run(failed)) as { ref: string }).ref);
    await world.clock.pass(200);
    expect(world.jobs).not.toEqual([]);
    await world.run(dead);
    expect(world.jobs).toEqual([]);
  });

  it('has one when a signal ends it in the middle', async () => {
    const { world, cluster } = await up(['w1']);
    const controller = new AbortController();
    const failed = cluster.call('deaf', undefined, { signal: controller.signal }).catch((failure: unknown) => failure);
    await world.clock.pass(100);
    controller.abort();
    const { ref } = (await world.run(failed)) as { ref: string };
    await world.run(cluster.whenSurelyDead(ref));
    expect(world.jobs).toEqual([]);
  });
});
