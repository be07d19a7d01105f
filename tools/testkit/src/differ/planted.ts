// Deliberate mistakes in a cluster's streams, with which tests check that `muster-differ` notices differences.
import type { Rows, World } from './world.ts';

type Breaking = (rows: AsyncIterable<unknown>) => AsyncIterable<unknown>;

/** Changes rows with a function that makes a mistake. */
function broken(rows: Rows, breaking: Breaking): Rows {
  const all = breaking(rows)[Symbol.asyncIterator]();
  const own: Rows = {
    next: () => all.next(),
    return: async () => void (await rows.return()),
    [Symbol.asyncIterator]: () => ({
      next: () => all.next(),
      return: async () => ({ done: true, value: await rows.return() }),
    }),
    async *batches() {
      for await (const row of own) yield [row];
    },
    async toArray() {
      const read: unknown[] = [];
      for await (const row of own) read.push(row);
      return read;
    },
    get missing() {
      return rows.missing;
    },
  };
  return own;
}

/** A world whose streams make a mistake. */
const withRows =
  (breaking: Breaking) =>
  (world: World): World =>
    new Proxy(world, {
      get(target, name) {
        const value: unknown = Reflect.get(target, name);
        if (typeof value !== 'function') return value;
        const call = (...args: unknown[]): unknown => Reflect.apply(value, target, args);
        if (!['stream', 'unordered', 'merge', 'cover'].includes(String(name))) return call;
        return (...args: unknown[]) => broken(call(...args) as Rows, breaking);
      },
    });

/** Mistakes that a cluster could make. The tester must notice each of them. */
export const plantedMistakes: Readonly<Record<string, (world: World) => World>> = {
  'drops the sixth row': withRows(async function* (rows) {
    let n = 0;
    for await (const row of rows) if ((n += 1) !== 6) yield row;
  }),
  'gives the third row twice': withRows(async function* (rows) {
    let n = 0;
    for await (const row of rows) {
      yield row;
      if ((n += 1) === 3) yield row;
    }
  }),
  'swaps the first two rows': withRows(async function* (rows) {
    const first: unknown[] = [];
    for await (const row of rows) {
      if (first.length === 2) yield row;
      else if (first.unshift(row) === 2) yield* first;
    }
    if (first.length < 2) yield* first;
  }),
  'loses the code of an error': withRows(async function* (rows) {
    try {
      yield* rows;
    } catch (error) {
      if (error instanceof Error && error.cause instanceof Error) Reflect.deleteProperty(error.cause, 'code');
      throw error;
    }
  }),
  'loses rows before an error': withRows(async function* (rows) {
    const held: unknown[] = [];
    for await (const row of rows) if (held.push(row) > 3) yield held.shift();
    yield* held;
  }),
};
