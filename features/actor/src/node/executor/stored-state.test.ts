import { ValueCodec } from '@muster/rexi';
import fc from 'fast-check';
import { expect, it, vi } from 'vitest';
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

/** A state with every sort of object that can be stored. */
const mixed = () => ({
  record: { a: 1, b: 0, c: { deep: 1 } } as Record<string, unknown>,
  list: [1, { n: 1 }, 'x'] as unknown[],
  map: new Map<unknown, unknown>([['a', { n: 1 }]]),
  set: new Set<unknown>([1, 2]),
  date: new Date(0),
  bytes: Buffer.of(1, 2),
  rows: Array.from({ length: 3 }, (_, id) => ({ id, name: `row ${id}` })),
});

const edits: ((state: ReturnType<typeof mixed>, n: number) => unknown)[] = [
  () => 'nothing',
  ({ record }, n) => (record['b'] = [0, -0, undefined, null][n % 4]),
  ({ record }, n) => (record[`new${n % 2}`] = undefined),
  ({ record }, n) => Reflect.deleteProperty(record, ['a', 'b', 'new0'][n % 3] as string),
  ({ record }) => Reflect.deleteProperty(record, 'a') && (record['a'] = 1),
  ({ record }, n) => Object.assign(record['c'] as object, { deep: n }),
  (state) => (state.record = structuredClone(state.record)),
  ({ list }, n) => list.push({ n }),
  ({ list }) => list.push(list[1]),
  ({ list }) => list.pop(),
  ({ list }, n) => Object.assign(Object(list.at(-1)) as object, { n }),
  ({ map }, n) => map.set(n % 3, n),
  ({ map }) => map.delete('a'),
  ({ set }, n) => set.add({ n }),
  ({ set }, n) => Object.assign(Object([...set].at(-1)) as object, { n }),
  ({ map }, n) => Object.assign(Object([...map.values()].at(0)) as object, { n }),
  ({ set }, n) => set.delete(n % 3) || set.add(n % 3),
  ({ date }, n) => date.setTime(n),
  ({ bytes }, n) => bytes.fill(n),
  ({ rows }, n) => Object.assign(rows.at(-1) as object, { id: n }),
];

it('A message counts as a change exactly if the state packs to other bytes', () => {
  const steps = fc.array(fc.tuple(fc.constantFrom(...edits), fc.nat(20)), { minLength: 8, maxLength: 12 });
  fc.assert(
    fc.property(steps, (all) => {
      const stored = new StoredState(codec, options);
      const state = mixed();
      let before = stored.begin(state).bytes;
      for (const [edit, n] of all) {
        edit(state, n);
        const { bytes } = stored.pack(state);
        expect(stored.changeOf(state) === undefined).toBe(bytes.equals(before));
        before = bytes;
      }
    }),
  );
});

it('A state that was only read is not packed again', () => {
  const counted = new ValueCodec();
  const stored = new StoredState(counted, options);
  const state = mixed();
  stored.begin(state);
  const packing = vi.spyOn(counted, 'snapshot');
  expect([stored.changeOf(state), packing.mock.calls.length]).toEqual([undefined, 0]);
});

it('A large plain state has the bytes that the general codec writes, also after the next one was packed', () => {
  const stored = new StoredState(codec, options);
  const rows = Array.from({ length: 5_000 }, (_, id) => ({ id, name: `row ${id}`, at: new Date(id) }));
  const { bytes } = stored.pack(rows);
  stored.pack(rows.toReversed());
  expect(bytes.equals(codec.packSnapshot(codec.snapshot(rows)))).toBe(true);
});

it.each([
  ['a prototype', 'record', '__proto__', /state\.record/],
  ['a property of a Map', 'map', 'sku', /state\.map\.sku cannot be saved/],
  ['a property of a Set', 'set', 'sku', /state\.set\.sku cannot be saved/],
] as const)('An assignment that sets %s is refused, and undone in place', (_, part, key, message) => {
  const stored = new StoredState(codec, options);
  const state = mixed();
  stored.begin(state);
  Reflect.set(state[part], key, { quantity: 1 });
  expect(() => stored.changeOf(state)).toThrow(message);
  expect([stored.undo(state), stored.changeOf(state)]).toEqual([true, undefined]);
});

it.each([0, 3, 5_000])('A named property of an array of %i elements is refused, and undone in place', (length) => {
  const stored = new StoredState(codec, options);
  const state = { list: Array.from({ length }, (_, at) => at) };
  stored.begin(state);
  for (const key of ['total', '-1', '1.5', '01', '4294967295']) {
    Reflect.set(state.list, key, 3);
    expect(() => stored.changeOf(state)).toThrow(`state.list.${key} cannot be saved`);
    expect([stored.undo(state), stored.changeOf(state)]).toEqual([true, undefined]);
  }
  state.list[length + 5] = 1;
  expect(stored.changeOf(state)).toBeDefined();
});

it('An array that `snapshot` takes apart may have named properties, and an undo restores them', () => {
  const state = { list: Object.assign([1, 2], { total: 3 }) };
  const stored = new StoredState(codec, { ...options, snapshot: () => [[...state.list], state.list.total] });
  stored.begin(state);
  state.list.total += state.list.push(3);
  expect([stored.undo(state), [...state.list], state.list.total]).toEqual([true, [1, 2], 3]);
});

it.each([
  ['a Date', new Date(5)],
  ['a Buffer', Buffer.alloc(5_000)],
  ['a typed array', new Float64Array(3)],
  ['an ArrayBuffer', new ArrayBuffer(3)],
])('A property of %s is refused, and undone in place', (_, value) => {
  const stored = new StoredState(codec, options);
  const state = { value };
  stored.begin(state);
  Reflect.set(value, 'zone', 'UTC');
  expect(() => stored.changeOf(state)).toThrow('state.value.zone cannot be saved');
  expect([stored.undo(state), stored.changeOf(state)]).toEqual([true, undefined]);
});
