// Builds the test values of `muster-differ`, from plain numbers to large buffers and values that cannot be sent.

/** Describes a value by its kind and size. The same pair always creates the same value. */
export type Spec = readonly [kind: Kind, size: number];

/** Maximum size of a packed value in bytes, as documented. */
export const largestValue = 16_711_680;

const words = ['', 'Zürich', '東京', '🚂', ' ', '\u0000', 'a', '"quoted"', '\n', 'constructor', '-1', 'Ω'];
const numbers = [0, -0, 1, -1, 1.5, Number.NaN, Infinity, -Infinity, 2 ** 31, -(2 ** 31), 2 ** 53, 5e-324, 1e308];

const wordAt = (n: number): string => words[n % words.length] as string;
const numberAt = (n: number): number => numbers[n % numbers.length] as number;
const times = <T>(count: number, make: (n: number) => T): T[] => Array.from({ length: count }, (_, n) => make(n));

/** Text of exactly this length without short repetitions. */
function text(size: number): string {
  const line = times(64, (n) => `${n * 7919}:`).join('');
  return line.repeat(Math.ceil(size / line.length)).slice(0, size);
}

function bytes(size: number): Buffer {
  const all = Buffer.alloc(size);
  for (let n = 0; n < size; n += 251) all[n] = n % 256;
  return all;
}

/** Nested objects of this depth. */
function nested(size: number): unknown {
  let inner: unknown = 'the innermost';
  for (let level = 0; level < Math.min(size, 24); level += 1) inner = level % 2 === 0 ? { level, inner } : [inner];
  return inner;
}

/** Plain JSON with custom fields: each size has other keys, and the objects of one list differ. */
function custom(size: number): unknown {
  const changes = times(1 + (size % 3), (n) => (n === 1 ? { savedBy: wordAt(size) } : { [`field ${size + n}`]: n }));
  return { id: size, changes, extra: { [`note ${size % 97}`]: wordAt(size) } };
}

/** An error like those of real services, with a code, a cause and its own fields. */
function failure(size: number): Error {
  const classes = [Error, TypeError, RangeError];
  const Made = classes[size % classes.length] as typeof Error;
  const cause = size % 2 === 0 ? undefined : new SyntaxError('the cause', { cause: wordAt(size) });
  const error = new Made(`failed at ${wordAt(size)}`, cause && { cause });
  if (size % 4 === 0) return error;
  return Object.assign(
    error,
    { code: `E${size}` },
    size % 5 < 2 && { status: 400 + size, details: [{ field: wordAt(size) }] },
  );
}

/** Unusual values, for example views of larger buffers, objects without a prototype and frozen objects. */
const odd: readonly (() => unknown)[] = [
  () => bytes(100).subarray(10, 20),
  () => new Uint8Array(bytes(64).buffer, 8, 8),
  () => Object.assign(Object.create(null) as object, { bare: true }),
  () => Object.freeze({ frozen: Object.freeze([1, 2]) }),
  () => ({ toString: 'a field', __proto__x: 1, '': 'no name', 1: 'one', 0: 'zero' }),
  () => ({ absent: undefined, there: null }),
  () => new Date(Number.NaN),
  () => 2n ** 64n,
  () => -(2n ** 4_000n),
  () =>
    new Map<unknown, unknown>([
      [1, 'number'],
      ['1', 'text'],
      [null, undefined],
      [true, new Set([1, '1'])],
    ]),
  () => ({ '\ufeffid': 1, city: new Map([['__proto__', { '\ufeff': 'a mark' }]]) }),
  () => new AggregateError([new TypeError('first'), 'second'], 'several'),
  () => new Float32Array([1.5, -0, Number.NaN]),
  () => new BigInt64Array([-1n, 2n ** 62n]),
  () => bytes(40).buffer.slice(0, 16),
];

export type Kind =
  | (
      | 'nothing'
      | 'null'
      | 'boolean'
      | 'number'
      | 'word'
      | 'text'
      | 'wide'
      | 'bytes'
      | 'bigint'
      | 'date'
      | 'list'
      | 'holes'
    )
  | ('records' | 'object' | 'map' | 'set' | 'floats' | 'nested' | 'error' | 'odd' | 'custom' | 'shapes')
  | ('function' | 'symbol' | 'instance' | 'cycle');

/** Creates a value of each kind from its size. */
const kinds: Readonly<Record<Kind, (size: number) => unknown>> = {
  nothing: () => undefined,
  null: () => null,
  boolean: (size: number) => size % 2 === 0,
  number: numberAt,
  word: wordAt,
  text,
  wide: (size: number) => '東🚂'.repeat(size),
  bytes,
  bigint: (size: number) => 3n ** BigInt(size % 4_000),
  date: (size: number) => new Date(size * 1e9),
  list: (size: number) => times(size, numberAt),
  holes: (size: number) => Object.assign(Array.from({ length: 0 }), { length: size % 1_000 }),
  records: (size: number) => times(size, (n) => ({ n, name: wordAt(n), at: new Date(n) })),
  object: (size: number) => Object.fromEntries(times(size, (n) => [`key ${n}`, numberAt(n)])),
  map: (size: number) => new Map(times(size, (n) => [n % 2 === 0 ? n : `key ${n}`, wordAt(n)])),
  set: (size: number) => new Set(times(size, (n) => (n % 2 === 0 ? n : `item ${n}`))),
  floats: (size: number) => Float64Array.from({ length: size }, (_, n) => n / 3),
  nested,
  custom,
  shapes: (size: number) => times(size, custom),
  error: failure,
  odd: (size: number) => odd[size % odd.length]?.(),
  function: () => ({ inner: [() => 1] }),
  symbol: () => Symbol('none'),
  instance: () => [/a pattern/],
  cycle: () => {
    const list: unknown[] = [];
    list.push(list);
    return list;
  },
};

/** Kinds whose size is the number of characters, bytes or items. */
export const sizedKinds: readonly Kind[] = [
  'text',
  'bytes',
  'wide',
  'list',
  'records',
  'shapes',
  'object',
  'map',
  'set',
  'floats',
];

/** Kinds that cannot travel. */
export const immobileKinds: readonly Kind[] = ['function', 'symbol', 'instance', 'cycle'];

export const plainKinds: readonly Kind[] = (Object.keys(kinds) as Kind[]).filter(
  (kind) => !immobileKinds.includes(kind),
);

/** Builds a test value from its specification. */
export function make([kind, size]: Spec): unknown {
  return kinds[kind](size);
}
