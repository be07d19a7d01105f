import type { MessageContext } from '../node/define/actor.ts';
import { actor } from '../node/define/actor.ts';
import { entryKinds } from '../node/agent/journal/journal-entry.ts';
import { describe, expect, it } from 'vitest';
import { DurableScene } from '../../../../packages/coordinator/test/durable-scene.ts';
import type { Cluster } from '../../../../packages/muster/src/cluster/cluster.ts';

// oxlint-disable-next-line typescript/no-explicit-any -- the cases are programs without types
type Any = any;
type Apply = (state: Any, event: Any) => unknown;
type Case = [string, () => unknown, Apply, unknown[]];

function jobs(init: () => unknown, apply: Apply) {
  const effects: unknown[] = [];
  const handlers = {
    add: async (state: unknown, event: unknown, ctx: MessageContext<unknown>) => (ctx.record(event), state),
    read: async (state: unknown) => state,
    async tell(_: unknown, event: unknown, ctx: MessageContext<unknown>) {
      ctx.record(event);
      await (ctx.cluster as unknown as Cluster).call('effect', event);
    },
    async count(state: Any, event: unknown, ctx: MessageContext<unknown>) {
      ctx.record(event);
      state.listener = () => undefined;
    },
  };
  const account = actor({ durable: true, throws: 'reply', init, apply, handlers } as never);
  return { effects, module: { account, effect: async (event: unknown) => void effects.push(event) } };
}

const counter = () => ({ n: 0 });
const on = { add: async (state: Any, { n }: Any) => void (state.n += n) };
const large = () => ({ n: 0, rows: Array.from({ length: 100_000 }, (_, n) => n) });

describe('An apply is reported, and its event is not saved, if it', () => {
  const [returns, awaits] = [/apply has returned a new state/, /It must await nothing/];

  it.each<[...Case, RegExp]>([
    ['returns a changed copy', counter, (s, e) => ({ ...s, n: s.n + e }), [1], returns],
    ['returns a deep copy', () => ({ a: { n: 0 } }), (s, e) => ({ a: { n: s.a.n + e } }), [1], returns],
    ['returns a copy of a large state', large, (s, e) => ({ ...s, n: s.n + e }), [1], returns],
    ['returns a dictionary with one more', () => ({}), (s, e) => ({ ...s, [e.id]: e }), [{ id: 'a' }], returns],
    ['returns a dictionary with one less', () => ({ a: 1, b: 2 }), ({ b }) => ({ b }), ['a'], returns],
    ['returns a first field', () => ({}), (s) => ({ ...s, n: (s.n ?? 0) + 1 }), [null], returns],
    ['returns a merge', () => ({ a: 1 }), (s, e) => Object.assign({}, s, e), [{ b: 2 }], returns],
    ['returns a number', () => 0, (s, e) => s + e, [1], returns],
    ['returns a first object', () => null, (_, e) => ({ e }), [1], returns],
    ['returns a longer list', () => [], (s, e) => [...s, e], [1], returns],
    ['returns a filtered list', () => ['a', 'b'], (s, e) => s.filter((x: Any) => x !== e), ['a'], returns],
    ['returns a mapped list', () => [{ n: 0 }], (s, n) => s.map(() => ({ n })), [1], returns],
    ['returns a Map', () => new Map([['a', 0]]), (s, e) => new Map(s).set('a', e), [5], returns],
    ['returns a Set', () => new Set(), (s, e) => new Set(s).add(e), [5], returns],
    ['returns a new field', counter, (s) => ({ ...s, closed: true }), [{ type: 'close' }], returns],
    ['returns some fields', () => ({ n: 0, name: 'a' }), (s, e) => ({ n: s.n + e }), [1], returns],
    ['returns the event in place of the state', counter, (_, e) => e, [{ n: 1 }], returns],
    ['returns a state for which init gave none', () => undefined, (s = 0, e) => s + e, [1], returns],
    ['returns an empty list', () => ['a'], (s, e) => s.filter((x: Any) => x !== e), ['a'], returns],
    ['is an async reducer', counter, async (s, e) => ({ n: s.n + e }), [1], returns],
    ['awaits before its change', counter, async (s, e) => void (s.n += await Promise.resolve(e)), [1], awaits],
    ['awaits for ever', counter, () => new Promise(() => undefined), [1], awaits],
    ['is async and throws', counter, () => Promise.reject(new Error('boom')), [1], /boom/],
    [
      'is async and throws after its change',
      counter,
      (s) => ((s.n = 1), Promise.reject(new Error('boom'))),
      [1],
      /boom/,
    ],
  ])('%s', async (_, init, apply, [event], text) => {
    const scene = new DurableScene();
    const { module, effects } = jobs(init, apply);
    const { ada } = await scene.start(module);
    expect(await scene.outcome(ada.call('tell', event))).toMatch(text);
    await scene.world.clock.pass(100);
    expect(await scene.outcome(ada.call('read'))).toEqual(init());
    expect([await scene.logs.kinds('account/ada'), effects]).toEqual([
      expect.not.arrayContaining([entryKinds.events]),
      [],
    ]);
  });

  it('returns a new state for one type of events only', async () => {
    const scene = new DurableScene();
    const apply: Apply = (s, e) => (e > 0 ? s.push(e) : s.filter((x: number) => x !== -e));
    const { ada } = await scene.start(jobs(() => [], apply).module);
    for (let n = 1; n <= 300; n += 1) await scene.outcome(ada.call('add', n));
    expect(await scene.outcome(ada.call('add', -1))).toMatch(returns);
  });
});

describe('An apply that changes the state in place works, now and in the next life, if it returns', () => {
  const take: Apply = (s, e) => {
    if (e.v !== undefined) return (s[e.id] = e.v);
    const old = s[e.id] ?? { count: 0 };
    delete s[e.id];
    return old;
  };
  const lanes: Apply = (s, e) => (e.v === undefined ? s[e.lane].splice(0) : s[e.lane].push(e.v));
  const tree: Apply = (s, name) => (name === null ? s.children.pop() : s.children.push({ name, children: [] }));
  const entries = [{ id: 'x' }, { id: 'x', v: { count: 1 } }, { id: 'x' }, { id: 'y', v: { count: 2 } }];

  it.each<Case>([
    ['the state', counter, (s, n) => Object.assign(s, { n }), [0, 1]],
    ['a copy', () => ({ a: { n: 0 } }), (s, e) => ((s.a.n += e), structuredClone(s)), [0, 1]],
    ['a summary', counter, (s, e) => ({ n: (s.n += e), ok: true }), [0, 1, 0]],
    ['the amount under the name of the total', () => ({ n: 1 }), (s, n) => ((s.n += n), { n }), [0, 2]],
    ['a formatted summary', counter, (s, e) => ((s.n += e), { n: s.n.toFixed(2) }), [0, 2]],
    ['a sorted copy', () => [2, 1], (s, e) => (s.includes(e) || s.push(e), s.toSorted()), [1, 3]],
    ['the event', counter, (s, e) => ((s.n += e.n), e), [{ n: 5 }, { n: 0 }]],
    ['a part that it has left alone', () => ({}), (s, e) => (s[e] ??= { [e]: 1 }), ['a', 'a']],
    ['a removed entry or a default', () => ({}), take, entries],
    ['removed items', () => [[], []], lanes, [{ lane: 0 }, ...[1, 2, 3].map((v) => ({ lane: 0, v })), { lane: 0 }]],
    ['a removed child', () => ({ name: 'root', children: [] }), tree, ['a', 'b', null]],
    ['flags', () => [], (s, e) => e.map((x: Any) => x > 0 && s.push(x) > 0), [[0], [1, 0]]],
    ['a promise of a part', () => ({}), async (s, e) => take(s, e), entries],
    ['the promise of a helper', counter, async (s, e) => on.add(s, e), [{ n: 0 }, { n: 1 }]],
    ['a promise of work that goes on', counter, (s, e) => ((s.n += e), new Promise(() => undefined)), [1, 1]],
  ])('%s', async (_, init, apply, events) => {
    const scene = new DurableScene();
    const expected = init();
    const { module } = jobs(init, apply);
    const { ada } = await scene.start(module);
    for (const event of events) {
      apply(expected, structuredClone(event));
      expect(await scene.outcome(ada.call('add', event))).toEqual(expected);
    }
    expect(await scene.outcome((await scene.start(module)).ada.call('read'))).toEqual(expected);
  });

  it('a promise, while the handler keeps something else in the state', async () => {
    const scene = new DurableScene();
    const { ada } = await scene.start(jobs(counter, async (s, e) => on.add(s, e)).module);
    expect(await scene.outcome(ada.call('count', { n: 0 }))).toBeUndefined();
  });
});

it('An actor starts from its log although its apply is a reducer', async () => {
  const scene = new DurableScene();
  const first = await scene.start(jobs(counter, (s, e) => (s.n += e)).module);
  await scene.outcome(first.ada.call('add', 1));
  const second = await scene.start(jobs(counter, (s, e) => ({ n: s.n + e })).module);
  expect(await scene.outcome(second.ada.call('read'))).toEqual({ n: 0 });
});
