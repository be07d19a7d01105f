import { EventEmitter } from 'node:events';
import { randomUUID } from 'node:crypto';
import type { HandlerContext } from '@muster/worker/jobs';
import { actor } from '@muster/worker/jobs';
import { describe, expect, it } from 'vitest';
import { LivesScene } from '../../test/lives-scene.ts';

// oxlint-disable-next-line typescript/no-explicit-any -- the cases are programs without types
type Any = any;
type Step = (state: Any, ctx: HandlerContext<unknown>) => unknown;

/** One durable actor on one node. `run` lets a function of the test be its handler. */
async function started(options: object) {
  const scene = new LivesScene('a shared store');
  const steps: Step[] = [];
  const notes: string[] = [];
  const note = (event: string, facts: object): void => void notes.push(`${event} ${JSON.stringify(facts)}`);
  const handlers = { step: async (state: unknown, at: number, ctx: Any) => steps[at]?.(state, ctx) };
  const start = async (given: object) => {
    const module = { cart: actor({ durable: true, handlers, ...given } as never) };
    return {
      node: await scene.world.node('a', {}, { module, note, logs: scene.shared.store }),
      cluster: await scene.connect(),
    };
  };
  let life = await start(options);
  const run = (step: Step, given = {}) =>
    scene.outcome(life.cluster.actor('cart', 'ada').call('step', steps.push(step) - 1, given));
  return {
    scene,
    run,
    read: () => run((state) => state),
    noted: (event: string) => notes.filter((line) => line.startsWith(event)),
    async restart(more: object = {}) {
      await scene.outcome(life.node.crash());
      life = await start({ ...options, ...more });
    },
  };
}

const snapshots = {
  snapshot: (state: unknown) => state,
  restore: (_: string, state: unknown) => state,
  snapshotMs: 100,
};

describe.each([
  ['its state', {}],
  ['events', { apply: () => undefined }],
])('An actor that stores %s, and was only read,', (_, kind) => {
  it.each<[string, () => unknown]>([
    ['a random token', () => ({ code: randomUUID(), members: [] })],
    ['the day', () => ({ day: new Date().toDateString() })],
    ['a token after an await', async () => new Map([['code', await Promise.resolve(randomUUID())]])],
  ])('keeps %s from init', async (_name, init) => {
    const { read, restart } = await started({ ...kind, init });
    const first = await read();
    const isMap = first instanceof Map;
    await restart({
      init: () => (isMap ? new Map() : Object.fromEntries(Object.keys(first as object).map((key) => [key, 0]))),
    });
    expect(await read()).toEqual(first);
  });

  it('leaves no log if init gives the same state each time, and runs its timers once', async () => {
    let ticks = 0;
    const init = (key: string, ctx: Any) => (
      ctx.after(10, () => (ticks += 1)),
      { key, balance: 100, since: new Date(5) }
    );
    const { scene, read } = await started({ ...kind, init });
    await read();
    await scene.pass(100);
    expect([await scene.shared.store.list?.('cart/'), ticks]).toEqual([[], 1]);
  });
});

it('The saved first state of a kind with events gets the fields that init has gained, and the events', async () => {
  const apply = (state: Any, by: number) => void (state.sums.all += by);
  const { run, read, restart } = await started({ apply, init: () => ({ code: randomUUID(), sums: { all: 0 } }) });
  const code = await run((state, ctx) => (ctx.record(2), state.code));
  await restart({ init: () => ({ code: randomUUID(), sums: { all: 0, today: 0 } }) });
  expect(await read()).toEqual({ code, sums: { all: 2, today: 0 } });
});

describe('Two paths to one object still lead to one after a restart', () => {
  const init = () => ({ list: [], byId: new Map(), open: new Set() });
  const add = ({ list, byId, open }: Any, id: unknown): void => {
    const task = { id, tags: [] };
    list.push(task);
    byId.set(id, task);
    open.add(task);
  };
  const areOne: Step = ({ list, byId, open }) => list.map((task: Any) => byId.get(task.id) === task && open.has(task));

  it('in a stored state', async () => {
    const { run, restart } = await started({ init });
    for (const id of [1, 2]) await run((state) => add(state, id));
    await restart();
    expect(await run(areOne)).toEqual([true, true]);
  });

  it('if only that has changed', async () => {
    const { run, restart } = await started({ init: () => ({ a: [], b: [] }) });
    await run((state) => void (state.b = state.a));
    await restart();
    expect(await run(({ a, b }) => a === b)).toBe(true);
  });

  it('in a snapshot of a kind with events', async () => {
    const { scene, run, restart } = await started({ init, apply: add, ...snapshots });
    await run((_, ctx) => ctx.record(1, 2));
    await scene.pass(500);
    await restart({ apply: () => undefined });
    expect(await run(areOne)).toEqual([true, true]);
  });
});

describe('terminate', () => {
  it('has its changes saved', async () => {
    const terminate = (state: Any) => (state.visits += 1);
    const { scene, read, restart } = await started({ init: () => ({ visits: 0 }), idleMs: 100, terminate });
    await read();
    await scene.pass(500);
    await restart();
    expect(await read()).toEqual({ visits: 1 });
  });

  it('runs to its end in a kind with events, and the log names a change that it has not recorded', async () => {
    let hasEnded = false;
    const terminate = (state: Any) => ((state.visits += 1), (hasEnded = true));
    const { scene, read, noted } = await started({ init: () => ({ visits: 0 }), apply() {}, idleMs: 100, terminate });
    await read();
    await scene.pass(500);
    expect([hasEnded, noted('actor-said')]).toEqual([true, [expect.stringContaining('state.visits cannot change')]]);
  });
});

describe('NaN in a field that the stored state lacked', () => {
  const init = () => ({ balance: 0, lines: [] });

  it.each<[string, Step]>([
    ['at its end', () => undefined],
    ['beside a sent message', (_, ctx) => ctx.send({ kind: 'cart', key: 'bob' }, 'step', 0)],
    ['beside a published message', (_, ctx) => ctx.publish(1)],
    ['at ctx.saved', (_, ctx) => ctx.saved()],
  ])('fails the message %s, which is undone without a crash', async (_, last) => {
    const { scene, run, read, restart, noted } = await started({ init, sends: true });
    await run((state) => (state.balance += 1));
    const deposit: Step = (state, ctx) => (state.lines.push(5), (state.points += 5), last(state, ctx));
    for (let n = 0; n < 5; n += 1)
      expect(await run(deposit, { idempotencyKey: 'same' })).toMatch(/^not_serializable: state\.points .*"migrate"/);
    await scene.pass(2_000);
    expect([await read(), noted('actor-crashed')]).toEqual([{ balance: 1, lines: [] }, []]);
    await restart();
    expect([await read(), await scene.shared.store.list?.('cart/')]).toEqual([{ balance: 1, lines: [] }, ['cart/ada']]);
  });

  it('fails the event that makes it after a snapshot', async () => {
    const { scene, run, read, restart } = await started({
      init,
      ...snapshots,
      apply: (state: Any) => void state.balance++,
    });
    await run((_, ctx) => ctx.record(1));
    await scene.pass(500);
    await restart({ apply: (state: Any) => void state.points++ });
    expect(await run((_, ctx) => ctx.record(1))).toMatch(/state\.points cannot be saved/);
    expect(await read()).toEqual({ balance: 1, lines: [] });
  });
});

describe('In a kind with events', () => {
  class Limits {
    daily = 5;
    raise(): void {
      this.daily += 1;
    }
  }
  class Secret {
    #text = 'hidden';
    get text(): string {
      return this.#text;
    }
  }
  const data = () => ({
    isFrozen: false,
    rows: Array.from({ length: 20_000 }, (_, n) => ({ n })),
    users: new Map([['ada', { roles: new Set(['reader']) }]]),
    since: new Date(5),
    flags: Buffer.alloc(2),
  });
  const init = () => ({ ...data(), limits: new Limits(), secret: new Secret(), live: new EventEmitter(), waiters: [] });
  const kind = { init, apply: (state: Any, time: number) => void state.since.setTime(time) };

  it('each change without an event fails its message with its path, and leaves the state as it was', async () => {
    const { run, noted } = await started(kind);
    const changes: Record<string, Step> = {
      'state.isFrozen': (state) => (state.isFrozen = true),
      'state.added': (state) => Object.assign(state, { added: [] }),
      'state.rows.19999.n': ({ rows }) => (rows.at(-1).n += 1),
      'state.rows.20000': ({ rows }) => rows.push({}),
      'state.rows.0': ({ rows }) => (rows.length = 0),
      'state.rows.7.n': ({ rows }) => delete rows.find(({ n }: Any) => n === 7).n,
      'state.users.ada': ({ users }) => users.clear(),
      'state.users.ada.roles': ({ users }) => [...users.values()][0].roles.add('admin'),
      'state.limits.daily': ({ limits }) => limits.raise(),
      'state.since': ({ since }) => since.setTime(6),
      'state.flags': ({ flags }) => (flags[0] = 1),
    };
    for (const [path, change] of Object.entries(changes))
      expect(await run(change)).toMatch(`job_failed: ${path} cannot change without an event`);
    expect(await run(({ limits: _l, secret: _s, live: _e, waiters: _w, ...rest }) => rest)).toEqual(data());
    expect(noted('actor-crashed')).toEqual([]);
  });

  it('handlers read, copy and send the state, and keep listeners in it', async () => {
    const { run } = await started(kind);
    const { users } = data();
    const uses: [Step, unknown][] = [
      [(state) => structuredClone({ users: state.users }), { users }],
      [(state, ctx) => ctx.publish(state.users), undefined],
      [({ rows }) => [rows.indexOf(rows[3]), JSON.stringify(rows.slice(0, 1))], [3, '[{"n":0}]']],
      [({ secret, limits }) => [secret.text, limits instanceof Limits], ['hidden', true]],
      [({ since }, ctx) => (ctx.record(9), since.getTime()), 9],
      [({ live }) => live.on('line', () => undefined).listenerCount('line'), 1],
      [
        (state) => {
          const waiter = { id: 1, resolve: () => undefined };
          state.waiters.push(() => undefined, waiter);
          state.waiters.splice(state.waiters.indexOf(waiter), 1);
          const left = state.waiters.map((each: unknown) => typeof each);
          state.waiters = [];
          return left;
        },
        ['function'],
      ],
    ];
    for (const [use, result] of uses) expect(await run(use)).toEqual(result);
  });
});
