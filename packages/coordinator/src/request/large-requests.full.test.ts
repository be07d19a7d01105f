import { valueLimits } from '@muster/rexi';
import type { JobContext } from '@muster/worker/jobs';
import { actor } from '../../../../features/actor/src/node/define/actor.ts';
import { describe, expect, it } from 'vitest';
import { up } from '../../test/up.ts';
import type { Cluster } from '../../../muster/src/cluster/cluster.ts';
import type { QuorumError } from '../operations/quorum-error.ts';

const mb = 1_000_000;
const some = <T>(count: number, make: (n: number) => T): T[] => Array.from({ length: count }, (_, n) => make(n));
const nested = (depth: number): unknown => (depth === 0 ? 1 : [nested(depth - 1)]);

let allHeard: Promise<void>;
let task: (cluster: Cluster) => Promise<unknown>;
const jobs = {
  does: async (_: unknown, ctx: object): Promise<unknown> => task((ctx as { cluster: Cluster }).cluster),
  measure: async (args: Buffer | undefined, { part }: JobContext): Promise<unknown> => [
    args?.length,
    (part as Buffer).length,
    (part as Buffer)[0],
  ],
  bytes: async (size: number, { part }: JobContext): Promise<Buffer> => Buffer.alloc(size, Number(part ?? 0)),
  own: async (size: number, { node }: JobContext): Promise<Buffer> => Buffer.alloc(size, node),
  zeros: async (count: number): Promise<number[]> => some(count, () => 0),
  deep: async (depth: number): Promise<unknown> => nested(depth),
  async chatty(_: unknown, { progress, part }: JobContext): Promise<void> {
    progress(Buffer.alloc(mb, Number(part)));
    await allHeard;
  },
  diary: actor({
    durable: true,
    throws: 'reply',
    init: () => ({}),
    apply: (state: object, last: unknown) => void Object.assign(state, { last }),
    handlers: { add: async (_: object, depths: readonly number[], ctx) => ctx.record(...depths.map(nested)) },
  }),
  ledger: actor({
    durable: true,
    idleMs: 1_000,
    throws: 'reply',
    init: () => ({ bytes: 0 }),
    apply: (state: { bytes: number }, event: Buffer) => void (state.bytes += event.length),
    handlers: {
      async add(state: { bytes: number }, sizes: readonly number[], ctx) {
        ctx.record(...sizes.map((size) => Buffer.alloc(size)));
        return state.bytes;
      },
    },
  }),
};

describe.each(['a service', 'a job'])('The limits of a value apply to each value that %s passes or gets', (who) => {
  async function run(asks: typeof task): Promise<unknown> {
    const { world, cluster } = await up(['w1', 'w2'], { module: jobs });
    task = asks;
    return world.run(who === 'a job' ? cluster.call('does') : asks(cluster));
  }
  const values = async (replies: Promise<{ value: unknown }[]>) => (await replies).map(({ value }) => value);
  const outline = (value: unknown) => [(value as Buffer).length, (value as Buffer).at(-1)];

  it('with 40 parts of 1 MB', async () => {
    const parts = some(40, (n) => Buffer.alloc(mb, n));
    const seen = await run((cluster) => values(cluster.all('measure', undefined, { parts })));
    expect(seen).toEqual(some(40, (n) => [undefined, mb, n]));
  });

  it('with arguments and a part that are both almost as large as a value may be', async () => {
    const most = valueLimits.bytes - 32;
    const parts = [Buffer.alloc(most, 1)];
    expect(await run((cluster) => values(cluster.all('measure', Buffer.alloc(most), { parts })))).toEqual([
      [most, most, 1],
    ]);
  });

  it('with parts that have too many items together', async () => {
    const parts = some(3, (n) => some(400_000, () => n));
    const seen = await run((cluster) => values(cluster.all('measure', undefined, { parts })));
    expect(seen).toEqual(some(3, (n) => [undefined, 400_000, n]));
  });

  it('and a part that is too large is named', async () => {
    const parts = [Buffer.alloc(1), Buffer.alloc(17 * mb)];
    expect(await run((cluster) => cluster.all('measure', undefined, { parts }).catch(String))).toMatch(/parts\[1\]/);
  });

  it('with 20 answers of 1 MB', async () => {
    const parts = some(20, (n) => n);
    const seen = await run(async (cluster) => (await values(cluster.all('bytes', mb, { parts }))).map(outline));
    expect(seen).toEqual(some(20, (n) => [mb, n]));
  });

  it('with answers that have too many items together, or are as deep as a value may be', async () => {
    const seen = await run(async (cluster) => [
      (await values(cluster.all('zeros', 600_000))).map(outline),
      (await values(cluster.all('deep', valueLimits.depth))).map((value) => JSON.stringify(value)),
    ]);
    expect(seen).toEqual([some(2, () => [600_000, 0]), some(2, () => JSON.stringify(nested(valueLimits.depth)))]);
  });

  it('with the answers of a broadcast, and those in the error of a quorum', async () => {
    const seen = await run(async (cluster) => {
      const { replies } = await cluster.broadcast('own', 9 * mb);
      const error = (await cluster.quorum('own', 9 * mb).catch((thrown: unknown) => thrown)) as QuorumError;
      return [...replies, ...error.replies].map(({ value }) => (value as Buffer).length);
    });
    expect(seen).toEqual(some(4, () => 9 * mb));
  });

  it('with the progress of many jobs', async () => {
    const seen = await run(async (cluster) => {
      const heard = new Set<unknown>();
      let goOn = (): void => undefined;
      allHeard = new Promise((resolve) => (goOn = resolve));
      const onProgress = (value: unknown): void => {
        if (heard.add((value as Buffer).at(-1)).size === 24) goOn();
      };
      await cluster.all('chatty', undefined, { parts: some(24, (n) => n), onProgress });
      return heard.size;
    });
    expect(seen).toBe(24);
  });

  it('and holes in parts count as undefined', async () => {
    const parts: unknown[] = [];
    parts.length = 3;
    expect(await run((cluster) => values(cluster.all('deep', 0, { parts, timeout: 1_000 })))).toEqual([1, 1, 1]);
  });
});

describe('A durable actor', () => {
  it('records events that exceed a value together, and reads them again on another start', async () => {
    const { world, cluster } = await up(['w1'], { module: jobs });
    const ledger = cluster.actor('ledger', 'a');
    expect(
      await world.run(
        ledger.call(
          'add',
          some(20, () => mb),
        ),
      ),
    ).toBe(20 * mb);
    const { down } = ledger.monitor();
    await world.run(down, 3_600_000);
    expect(await world.run(ledger.call('add', [1]))).toBe(20 * mb + 1);
  });

  it.each([1, 2])('records %i events of 31 levels, and refuses one level more', async (count) => {
    const { world, cluster } = await up(['w1'], { module: jobs });
    const add = (depth: number): Promise<unknown> =>
      world.run(
        cluster.actor('diary', 'a').call(
          'add',
          some(count, () => depth),
        ),
      );
    await add(valueLimits.depth - 1);
    await expect(add(valueLimits.depth)).rejects.toThrow(/nested deeper/);
  });

  it.each([
    [[1, 17 * mb], /event\[1\] is not serializable/],
    [some(6, () => 9 * mb), /recorded together may have at most/],
  ])('refuses the events %j and stays as it was', async (sizes, says) => {
    const { world, cluster } = await up(['w1'], { module: jobs });
    const ledger = cluster.actor('ledger', 'a');
    await expect(world.run(ledger.call('add', sizes))).rejects.toThrow(says);
    expect(await world.run(ledger.call('add', [1]))).toBe(1);
  });
});

it('`queued` counts large arguments whose cast has not left, and returns to zero', async () => {
  const { world, cluster } = await up(['w1'], { module: jobs, world: { latency: 200 } });
  const calls: Promise<unknown>[] = [];
  for (let n = 0; n < 10; n += 1) {
    calls.push(cluster.all('measure', Buffer.alloc(mb), { parts: [Buffer.alloc(1)] }));
    await world.clock.pass(1);
  }
  expect(cluster.nodes()[0]?.queued).toBeGreaterThan(9 * mb);
  await world.run(Promise.all(calls));
  expect(cluster.nodes()[0]?.queued).toBe(0);
});
