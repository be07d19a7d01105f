import type { JobContext } from '@muster/worker/jobs';
import { actor } from '../../../../features/actor/src/node/define/actor.ts';
import { describe, expect, it } from 'vitest';
import type { InProcess } from '../../test/in-process.ts';
import { up } from '../../test/up.ts';
import type { Cluster } from '../../../muster/src/cluster/cluster.ts';

/** Each job takes the next hop of a route, and passes on the rest. */
type Route = readonly string[];

let clock: InProcess['clock'];
let noted = 0;

async function go([hop, ...rest]: Route, ctx: object): Promise<unknown> {
  const { cluster } = ctx as { readonly cluster: Cluster };
  const [how, key = '', handler = 'go'] = hop?.split(' ') ?? [];
  switch (how) {
    case undefined:
      return 'arrived';
    case 'job':
      return cluster.call('plain', rest);
    case 'scatter':
      return cluster.scatter('rows', rest, { parts: [1, 2, 3] }).toArray();
    case 'rows':
      return cluster.actor('box', key).stream('rows', rest).toArray();
    case 'sleep':
      await new Promise<void>((resolve) => void clock.after(Number(key), resolve));
      return go(rest, ctx);
    case 'aside':
      cluster.actor('box', key).call('note').catch(String);
      return go(rest, ctx);
    default:
      return cluster.actor(how, key).call(handler, rest);
  }
}

const handlers = {
  go: (_: object, route: Route, ctx: object) => go(route, ctx),
  peek: (_: object, route: Route, ctx: object) => go(route, ctx),
  note: async () => (noted += 1),
  async *rows(_: object, route: Route, ctx: object) {
    yield await go(route, ctx);
  },
};
const jobs = {
  plain: go,
  async *rows(route: Route, ctx: JobContext): AsyncGenerator<unknown> {
    yield await go(route, ctx);
  },
  box: actor({ throws: 'reply', init: () => ({}), concurrent: ['peek'], handlers }),
  book: actor({ throws: 'reply', durable: true, init: () => ({}), apply: () => undefined, handlers }),
};

async function scene() {
  const { world, cluster } = await up(['w1', 'w2'], { module: jobs, world: { latency: 2 } });
  ({ clock } = world);
  const send = ([first = '', ...rest]: Route): Promise<unknown> => {
    const [kind = '', key = '', handler = 'go'] = first.split(' ');
    return cluster.actor(kind, key).call(handler, rest).catch(String);
  };
  return { world, cluster, send };
}

describe('A cycle of calls through an actor', () => {
  it.each([
    ['box/A.go → box/A.go', ['box A', 'box A']],
    ['box/A.go → box/B.go → box/A.note', ['box A', 'box B', 'box A note']],
    ['box/A.go → plain → plain → box/A.go', ['box A', 'job', 'job', 'box A']],
    ['box/A.go → rows → box/A.go', ['box A', 'scatter', 'box A']],
    ['box/A.go → box/B.rows → box/A.rows', ['box A', 'rows B', 'rows A']],
    ['box/A.go → box/A.peek → box/A.go', ['box A', 'box A peek', 'box A']],
    ['book/A.go → box/A.go → book/A.go', ['book A', 'box A', 'book A']],
    ['box/B.go → box/C.go → box/B.go', ['box A', 'box B', 'box C', 'box B']],
  ])('ends with an error that names %s, and the actor answers its other callers', async (named, route) => {
    const { world, send } = await scene();
    const ends = Promise.all([send(route), send(route.slice(0, 1))]);
    expect(await world.run(ends, 1_000)).toEqual([expect.stringContaining(`cycle: ${named}. `), 'arrived']);
  });

  it.each([2, 3])('that %i messages close together costs one of them, and the others finish', async (count) => {
    const { world, send } = await scene();
    const ring = Array.from({ length: count }, (_, n) => send([`box ${n}`, 'sleep 100', `box ${(n + 1) % count}`]));
    const failed = (await world.run(Promise.all(ring), 1_000)).filter((end) => end !== 'arrived');
    expect(failed).toEqual([expect.stringMatching(/cycle: box\/(\d)\.go → box\/\d\.go \(behind .* → box\/\1\.go\. /)]);
  });

  it('has a code that released nodes know', async () => {
    const { world, cluster } = await scene();
    const error: unknown = await world.run(
      cluster
        .actor('box', 'A')
        .call('go', ['box A'])
        .catch((thrown: unknown) => thrown),
    );
    expect(error).toMatchObject({ cause: { code: 'bad_options' } });
  });
});

describe('No cycle is reported', () => {
  it.each([
    ['if the called handler is concurrent', ['box A', 'box A peek', 'sleep 2000']],
    ['if the calling handler is concurrent', ['box A peek', 'box A', 'sleep 2000']],
    ['for the same key of another kind', ['box A', 'book A', 'sleep 2000']],
  ])('%s', async (_, route) => {
    const { world, send } = await scene();
    expect(await world.run(send(route))).toBe('arrived');
  });

  it('for callers that queue at an actor which waits for another one', async () => {
    const { world, send } = await scene();
    const routes = [
      ['box A', 'box B', 'sleep 2000'],
      ['box C', 'sleep 50', 'box A'],
      ['box D', 'sleep 50', 'box B'],
    ];
    expect(await world.run(Promise.all(routes.map(send)))).toEqual(['arrived', 'arrived', 'arrived']);
  });

  it('for a message that a handler sends to its own actor just before it returns', async () => {
    const { world, send } = await scene();
    noted = 0;
    expect(await world.run(send(['box A', 'aside A', 'sleep 100']))).toBe('arrived');
    await world.clock.pass(1_000);
    expect(noted).toBe(1);
  });
});
