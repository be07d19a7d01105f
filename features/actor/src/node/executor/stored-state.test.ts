import { ValueCodec } from '@muster/rexi';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { readVersion } from '../agent/journal/state-version.ts';
import { unpackState } from './durable-state.ts';
import { StoredState } from './stored-state.ts';

const codec = new ValueCodec();
const options = { init: () => ({}), handlers: {} };

type Part = unknown[] | Set<unknown> | Map<number, unknown> | Record<number, unknown>;

/** Each part has some of the parts before it. The last one is the state. */
const graphs = fc.array(fc.tuple(fc.nat(3), fc.array(fc.nat(), { maxLength: 3 })), { minLength: 1, maxLength: 7 });

function stateOf(graph: [number, number[]][]): Part {
  const parts: Part[] = [];
  for (const [sort, picks] of graph) {
    const children = picks.map((pick) => parts[pick % (parts.length + 1)] ?? pick);
    const record = Object.fromEntries(children.entries());
    parts.push([children, new Set(children), new Map(children.entries()), record][sort] as Part);
  }
  return parts.at(-1) as Part;
}

/** For each path, the number of the object at its end. */
function identitiesIn(value: unknown, numbers = new Map<unknown, number>()): unknown[] {
  if (typeof value !== 'object' || value === null) return [];
  if (!numbers.has(value)) numbers.set(value, numbers.size);
  const children = value instanceof Map || value instanceof Set ? [...value.values()] : Object.values(value);
  return [numbers.get(value), ...children.map((child) => identitiesIn(child, numbers))];
}

it('A stored state comes back with the same paths to each object', () => {
  fc.assert(
    fc.property(graphs, (graph) => {
      const state = stateOf(graph);
      const { bytes } = new StoredState(codec, options).pack(state);
      const restored = unpackState(codec, bytes, 'snapshot in the log', options);
      expect([restored, identitiesIn(restored)]).toEqual([state, identitiesIn(state)]);
    }),
  );
});

it('Only a state that shares a changeable object has a form that release 0.6 refuses', () => {
  const versionOf = (state: object): number => readVersion(new StoredState(codec, options).pack(state).bytes).version;
  const now = new Date(0);
  const none = Object.freeze([]);
  const ada = {};
  expect(versionOf({ created: now, changed: now, won: none, lost: none })).toBe(1);
  expect(versionOf({ players: [ada], turn: ada })).toBe(2 ** 32 - 2);
});

it('Undoing changes puts the same objects back, and leaves alone those that a handler has brought in', () => {
  const stored = new StoredState(codec, options);
  const line = { count: 1 };
  const defaults = { count: 7 };
  const state = { lines: [line], tags: new Set(['a']), at: new Date(0) };
  const before = structuredClone(state);
  stored.begin(state);
  line.count = 2;
  state.lines[0] = defaults;
  stored.changeOf(state);
  state.tags.clear();
  state.at.setTime(1);
  expect(stored.undo(state)).toBe(true);
  expect([state, defaults, stored.bytes.length]).toEqual([before, { count: 7 }, 0]);
  expect(state.lines[0]).toBe(line);
});
