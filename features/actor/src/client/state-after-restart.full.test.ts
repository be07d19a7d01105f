import { EventEmitter } from 'node:events';
import { randomUUID } from 'node:crypto';
import { inspect, isDeepStrictEqual, types } from 'node:util';
import { deserialize, serialize } from 'node:v8';
import type { HandlerContext } from '../node/define/actor.ts';
import { actor } from '../node/define/actor.ts';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { LivesScene } from '../../../../packages/coordinator/test/lives-scene.ts';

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
    ['a random token', () => ({ code: randomUUID(), members: 0 })],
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

  it('calls an async init once, and keeps what it has loaded', async () => {
    let calls = 0;
    const { read, restart } = await started({ ...kind, init: async () => ({ price: 100 * (calls += 1) }) });
    expect([await read(), calls]).toEqual([{ price: 100 }, 1]);
    await restart();
    expect(await read()).toEqual({ price: 100 });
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

describe('The first state of a kind with events', () => {
  const apply = (state: Any, by: number) => void (state.n += by);
  const add: Step = (_, ctx) => ctx.record(5);
  class Ledger {
    id: unknown;
    constructor(id: unknown) {
      this.id = id;
    }
  }

  it('is saved with the first event if an async init has loaded only zeros', async () => {
    const { scene, run, read, restart } = await started({ apply, init: async () => ({ n: 0 }) });
    await read();
    expect(await scene.shared.store.list?.('cart/')).toEqual([]);
    await run(add);
    await restart({ init: async () => ({ n: 70 }) });
    expect(await read()).toEqual({ n: 5 });
  });

  it('keeps a token that a later release has added', async () => {
    const { run, read, restart } = await started({ apply, init: () => ({ n: 1 }) });
    await run(add);
    const later = { init: () => ({ n: 1, secret: randomUUID() }) };
    await restart(later);
    const state = await read();
    await restart(later);
    expect([await read(), state]).toEqual([state, { n: 6, secret: expect.any(String) }]);
  });

  it('keeps a token inside an instance, also beside private fields of the state', async () => {
    class Account {
      #count = 0;
      id = randomUUID();
      createdAt = new Date();
      ledger = new Ledger(randomUUID());
      count(): number {
        return (this.#count += 1);
      }
    }
    const { run, restart } = await started({ apply, init: () => new Account() });
    const look: Step = (state) => [state.id, state.createdAt, state.ledger.id, state.count()];
    const before = await run(look);
    await restart();
    expect([await run(look), before]).toEqual([before, expect.any(Array)]);
  });

  it.each<[string, unknown]>([
    ['state.part', [{ qty: 1, format: () => '' }]],
    ['state.part', new URL('http://localhost')],
  ])('is refused with the path %s if an async init loads %o, which cannot be saved', async (path, part) => {
    const { run } = await started({ apply, init: async () => ({ part }) });
    expect(await run(() => 1)).toMatch(`${path} cannot be saved`);
  });

  it('waits for an init that makes the class of a saved instance', async () => {
    const { run, restart } = await started({ apply, init: async () => ({ rows: [new Ledger(1)] }) });
    await run(() => 1);
    await restart({ init: async () => ({ rows: [] }) });
    expect(await run(() => 1)).toMatch('state.rows.0 was saved as an instance of Ledger');
    await restart({ init: async () => ({ rows: [], model: new Ledger(0) }) });
    expect(await run(({ rows }) => [rows[0] instanceof Ledger, rows[0].id])).toEqual([true, 1]);
  });

  it('gets a loaded field with a new version, but no row of a dictionary, and loses none', async () => {
    const { run, read, restart } = await started({ apply, init: async () => ({ n: 1, stock: { a: 5, b: 3 } }) });
    await run(add);
    const init = async () => ({ n: 6, stock: { a: 5, c: 7 }, limit: 9 });
    await restart({ init, version: 2, migrateEvent: (event: unknown) => event });
    expect(await read()).toEqual({ n: 6, stock: { a: 5, b: 3 }, limit: 9 });
  });

  it('is the acknowledged one after each restart, whatever an async init loads then', async () => {
    /** Built like the decimals of some libraries. */
    const methods = { plus: () => undefined };
    function Amount(): void {}
    const amount = (n: number): object => Object.assign(Object.create(methods) as object, { n, constructor: Amount });
    const key = fc.constantFrom('a', 'b', 'c');
    const number = fc.integer({ min: 1, max: 9 });
    // Each start needs objects of its own, so these are functions that make them.
    type Make = () => unknown;
    const all = (fields: Record<string, Make>) => Object.entries(fields).map(([name, make]) => [name, make()] as const);
    const { part, fields } = fc.letrec<{ part: Make; fields: Record<string, Make> }>((tie) => ({
      fields: fc.dictionary(key, tie('part'), { minKeys: 1 }),
      part: fc.oneof(
        { maxDepth: 3 },
        number.map((n) => () => n),
        number.map((n) => () => new Date(n)),
        number.map((n) => () => amount(n)),
        tie('part').map((make) => () => new Ledger(make())),
        tie('fields').map((each) => () => Object.fromEntries(all(each))),
        tie('fields').map((each) => () => new Map(all(each))),
        tie('fields').map((each) => () => all(each).map(([, value]) => value)),
        tie('fields').map((each) => () => new Set(all(each).map(([, value]) => value))),
      ),
    }));
    const loads = fc.array(fc.record({ part, fields }), { minLength: 3, maxLength: 3 });
    const count = (state: Any, name: string) => void (state.counts[name] = (state.counts[name] ?? 0) + 1);
    const shown: Step = (state) => [inspect(state, { depth: null })];
    const property = fc.asyncProperty(loads, fc.boolean(), key, async (each, isClass, name) => {
      const counts = {};
      const inits = each.map((load) => async () => {
        const state = { part: load.part(), models: [amount(1), new Ledger(1)], counts: { ...counts } };
        return Object.assign(isClass ? new Ledger(1) : {}, state, Object.fromEntries(all(load.fields)));
      });
      const { run, restart } = await started({ apply: count, init: inits[0] });
      for (const init of inits.slice(1)) {
        const acknowledged = await run((state, ctx) => (ctx.record(name), shown(state, ctx)));
        count({ counts }, name);
        await restart({ init });
        expect([await run(shown), acknowledged]).toEqual([acknowledged, expect.any(Array)]);
      }
    });
    await fc.assert(property, { numRuns: 25 });
  }, 30_000);

  it('takes the shape of a later release', async () => {
    const { run, read, restart } = await started({
      init: () => ({ id: randomUUID(), items: [], total: 0, old: 1 }),
      apply: (state: Any, item: number) => void state.items.push(item),
    });
    await run(add);
    const id = await run((state) => state.id);
    await restart({
      version: 2,
      migrateEvent: (event: unknown) => event,
      init: () => ({ id: randomUUID(), items: new Set(), total: { cents: 0 } }),
      apply: (state: Any, item: number) => void state.items.add(item),
    });
    expect(await read()).toEqual({ id, items: new Set([5]), total: { cents: 0 }, old: 1 });
  });

  it('goes into the objects that init holds, but not into a constant of the module', async () => {
    const limits = { max: 10 };
    const init = () => {
      const seen = [randomUUID()];
      return { deep: { seen }, limits, held: () => seen };
    };
    const { run, restart } = await started({ init, apply: (state: Any, n: number) => void state.deep.seen.push(n) });
    await run(add);
    const seen = await run((state) => [...state.held()]);
    limits.max = 99;
    await restart();
    expect([await run((state) => [state.held(), state.limits.max]), limits.max]).toEqual([[seen, 10], 99]);
  });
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
    await restart();
    const deposit: Step = (state, ctx) => (state.lines.push(5), (state.points += 5), last(state, ctx));
    for (let n = 0; n < 5; n += 1)
      expect(await run(deposit, { idempotencyKey: 'same' })).toMatch(/^not_serializable: state\.points .*"migrate"/);
    await scene.pass(2_000);
    expect([await read(), noted('actor-crashed')]).toEqual([{ balance: 1, lines: [] }, []]);
    await restart();
    expect([await read(), await scene.shared.store.list?.('cart/')]).toEqual([{ balance: 1, lines: [] }, ['cart/ada']]);
  });

  it('is not blamed on an older state in a new actor', async () => {
    const { run } = await started({ init });
    expect(await run((state) => (state.mean = 0 / 0))).toMatch(
      /state\.mean cannot be saved: it is NaN, and had no value/,
    );
    expect(await run((state) => (state.balance = 0 / 0))).toBeNaN();
  });

  it('fails the message of a plain actor that was restored, and never gets into its snapshot', async () => {
    const { scene, run, read, noted } = await started({ init, ...snapshots, durable: false, idleMs: 300 });
    await run((state) => state.lines.push({}));
    await scene.pass(2_000);
    expect(await run((state) => (state.points += 5))).toMatch(/^not_serializable: state\.points .*"migrate"/);
    expect(await read()).toEqual({ balance: 0, lines: [{}] });
    await run((state) => (state.lines[0].tax += 1));
    await scene.pass(2_000);
    expect([await read(), noted('actor-crashed')]).toEqual([{ balance: 0, lines: [{}] }, []]);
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

describe.each([
  ['small', 2],
  ['large', 2_000],
])('In a %s state of a kind with events', (_, size) => {
  const open = { name: 'open' };
  class Game {
    turn = { side: 'white', number: 1 };
    moves = Array.from({ length: size }, (_each, n) => n);
    sum: number | undefined;
    winner: string | undefined;
    total(): number {
      return (this.sum ??= this.moves.length);
    }
    tryMove(): void {
      const turn = { number: this.turn.number, side: this.turn.side };
      this.turn.side = 'black';
      this.moves.push(1);
      this.moves.pop();
      this.turn = turn;
    }
  }
  const ids = Array.from({ length: size }, (_each, n) => n);
  const init = () => ({
    status: open,
    game: new Game(),
    tags: new Set(ids),
    orders: new Map(ids.map((id) => [id, { id, due: new Date(id), isLate: false }])),
  });
  const kind = { init, apply: (state: Any, id: number) => void (state.orders.get(id).isLate = true) };

  it('code that only reads gets the right results', async () => {
    const { run } = await started(kind);
    const uses: Step[] = [
      ({ status }) => status === open,
      ({ orders, tags }) => types.isMap(orders) && types.isSet(tags),
      ({ tags }) => isDeepStrictEqual(tags, new Set(ids)) && !isDeepStrictEqual(tags, new Set(ids.map(String))),
      ({ orders }) => deserialize(serialize(orders)).size === size,
      ({ game }) => game.total() === size,
      ({ game }) => [game.tryMove(), game.tryMove()].length === 2,
    ];
    for (const use of uses) expect(await run(use), String(use)).toBe(true);
  });

  it('a change fails and is undone, also before or after an event', async () => {
    const { run } = await started(kind);
    const changes: Record<string, Step> = {
      'state.game.winner': ({ game }) => (game.winner = 'ada'),
      'state.tags': ({ tags }) => tags.delete(1),
      'state.orders.1.id': ({ orders }, ctx) => ((orders.get(1).id = 7), ctx.record(1)),
      'state.orders.0.id': ({ orders }, ctx) => {
        const [first] = [...orders.values()];
        ctx.record(0);
        first.id = 7;
      },
    };
    for (const [path, change] of Object.entries(changes)) expect(await run(change)).toMatch(`${path} cannot change`);
    const left: Step = ({ game, tags, orders }) => [game.winner, tags.size, orders.get(0).id, orders.get(1)];
    expect(await run(left)).toEqual([undefined, size, 0, { id: 1, due: new Date(1), isLate: false }]);
  });

  it('a change fails its own message if a concurrent one begins and ends meanwhile', async () => {
    const peek = async (state: Any) => state.orders.get(0).id;
    let other: unknown;
    const scene = new LivesScene('a shared store');
    const change = async (state: Any): Promise<void> => {
      const order = state.orders.get(1);
      other = await cluster.actor('cart', 'ada').call('peek', undefined);
      order.id = 7;
    };
    const cart = actor({ ...kind, durable: true, concurrent: ['peek'], handlers: { peek, change } } as never);
    await scene.world.node('a', {}, { module: { cart }, logs: scene.shared.store });
    const cluster = await scene.connect();
    const outcome = await scene.outcome(cluster.actor('cart', 'ada').call('change', undefined));
    expect([outcome, other]).toEqual([expect.stringContaining('state.orders.1.id cannot change'), 0]);
  });

  it('a loop of events looks at each part a bounded number of times', async () => {
    const { run } = await started(kind);
    let looks = 0;
    const sweep: Step = ({ orders }, ctx) => {
      const { due } = orders.get(0);
      Object.defineProperty(due, 'getTime', { value: () => ((looks += 1), 0) });
      for (const { id } of orders.values()) ctx.record(id);
      return orders.get(size - 1).isLate;
    };
    expect(await run(sweep)).toBe(true);
    expect(looks).toBeLessThan(500);
  });
});
