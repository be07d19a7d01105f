import type { Clock } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { ApplyCheck } from './apply-check.ts';

// oxlint-disable-next-line typescript/no-explicit-any -- the cases are programs without types
type Any = any;
type Apply = (state: Any, event: Any) => unknown;
type Case = [string, () => unknown, Apply, unknown[]];

class Total {
  readonly #n: number;
  constructor(n: number) {
    this.#n = n;
  }
  plus(n: number): Total {
    return new Total(this.#n + n);
  }
}

const clock = { soon: setImmediate, after: () => ({ cancel: () => undefined }) } as unknown as Clock;
const large = () => ({ n: 0, rows: Array.from({ length: 60_000 }, (_, n) => n) });
const reduce: Apply = (s, e) => (e === 0 ? s : { ...s, n: e });
const merge: Apply = (s, e) => {
  for (const [key, value] of Object.entries(e)) s[key] = value;
  return e;
};

async function warningsOf(...[, init, apply, events]: Case): Promise<string[]> {
  const warnings: string[] = [];
  const check = new ApplyCheck({ apply, clock, warn: (text) => void warnings.push(text) });
  const state = init();
  for (const event of events) await (check.pay(), check.apply(state, event));
  return warnings;
}

describe('An apply that cannot be told from a correct one gets one warning if it', () => {
  it.each<Case>([
    ['changes the state and returns a changed copy', () => ({ v: 0, n: 0 }), (s, n) => (s.v++, { ...s, n }), [1, 2]],
    ['does that and is async', () => ({ v: 0, n: 0 }), async (s, n) => (s.v++, { ...s, n }), [1, 2]],
    ['returns a new state for a reset only', () => ({ n: 0 }), (s, e) => (e ? void (s.n += e) : { n: 0 }), [1, 0]],
    ['returns a new instance with private fields', () => new Total(0), (s, e) => s.plus(e), [1, 2]],
    ['returns a first instance', () => null, (_, e) => new Total(e), [1]],
    ['returns an empty Set', () => new Set([1]), (s, e) => ((s = new Set(s)), s.delete(e), s), [1]],
    ['calls a reducer late in the life of a large state', large, (s, e) => reduce(s, e), [0, 0, 1]],
    ['is such a reducer and async', large, async (s, e) => reduce(s, e), [0, 0, 1]],
  ])('%s', async (...example) => {
    expect(await warningsOf(...example)).toEqual([expect.stringMatching(/may be a new state/)]);
  });
});

describe('An apply that changes the state in place gets no warning if it returns', () => {
  it.each<Case>([
    ['a number', () => ({ n: 0 }), (s, e) => (s.n += e), [0, 1]],
    ['the state', () => new Map(), (s, e) => s.set(e, 1), [1, 1]],
    ['a new entry', () => ({}), (s, e) => (s[e.id] = { name: e.id }), [{ id: 'a' }, { id: 'b' }]],
    ['a new part', () => ({ a: { n: 0 } }), (s, e) => (s.a = { ...s.a, ...e }), [{}, { n: 1 }]],
    ['removed items', () => [1, 2], (s, e) => s.splice(0, e), [0, 1]],
    ['the event after a loop', large, merge, [{ n: 1 }, { n: 2 }]],
    ['a part of a large state', large, (s, e) => (s.rows.push(e), s.rows), [1, 2]],
  ])('%s', async (...example) => {
    expect(await warningsOf(...example)).toEqual([]);
  });
});
