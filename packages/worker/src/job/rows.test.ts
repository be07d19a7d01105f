import { ClusterError, valueExpected } from '@muster/rexi';
import { lazy, MemoryConnector, Store } from '@muster/store';
import { describe, expect, it } from 'vitest';
import type { JobContext } from './context.ts';
import { job } from './job.ts';
import type { LoadedJob } from './load.ts';
import { loadJobs } from './load.ts';
import { checkValue } from './rows.ts';

async function* count({ most }: { most: number }): AsyncGenerator<number, string> {
  for (let n = 0; n < most; n++) yield n;
  return 'done';
}

/** Like decorators for logging and metrics. */
const wrapped = <Args, Result>(run: (args: Args, ctx: JobContext) => Result) => {
  return (args: Args, ctx: JobContext): Result => run(args, ctx);
};

/** An async generator as TypeScript and esbuild compile it for ES2017, with their helper. */
const helper = `const __asyncGenerator = (self, args, run) => {
  const inner = run.apply(self, args);
  const own = { [Symbol.asyncIterator]: () => own };
  for (const verb of ['next', 'return', 'throw']) own[verb] = async (value) => inner[verb](value);
  return own;
}; const tslib_1 = { __asyncGenerator };`;
const compile = (source: string): LoadedJob['run'] => {
  const module = { exports: {} as Record<string, unknown> };
  // oxlint-disable-next-line typescript/no-implied-eval -- the sources are those below
  new Function('exports', `${helper} exports.count = ${source};`)(module.exports);
  return module.exports['count'] as LoadedJob['run'];
};

async function rowsOf(named: LoadedJob | undefined, args: unknown): Promise<unknown[]> {
  const rows: unknown[] = [];
  const all = named?.run(args, {} as JobContext) as AsyncGenerator | undefined;
  for await (const row of all ?? []) rows.push(row);
  return rows;
}

describe('a job that yields rows', () => {
  const body = 'function* count_1({ most }) { for (let n = 0; n < most; n++) yield n; }';
  it.each([
    ['TypeScript', `function count(_a, ctx) {\n  return __asyncGenerator(this, arguments, ${body});\n}`],
    ['TypeScript with tslib', `function count(_a) { return tslib_1.__asyncGenerator(this, arguments, ${body}); }`],
    [
      'TypeScript with interop',
      `function count(_a) { return (0, tslib_1.__asyncGenerator)(this, arguments, ${body}); }`,
    ],
    ['esbuild', `function(_0, _1) { return __asyncGenerator(this, arguments, ${body}); }`],
    ['a compiler, as a method', `({ count(_a) { return __asyncGenerator(this, arguments, ${body}); } }).count`],
  ])('is recognised if %s has compiled it for ES2017', async (_who, source) => {
    const table = loadJobs({ count: compile(source) });
    expect(Array.from(table.values(), ({ name, stream, isolation }) => [name, stream, isolation])).toEqual([
      ['count', true, 'shared'],
    ]);
    expect(await rowsOf(table.get('count'), { most: 3 })).toEqual([0, 1, 2]);
  });

  it('can be streamed behind a wrapper, under a second name, because only a call shows what the wrapper returns', async () => {
    const table = loadJobs({ count: wrapped(count) });
    expect(Array.from(table.values(), ({ name, stream }) => [name, stream])).toEqual([
      ['count', false],
      ['count[]', true],
    ]);
    expect(await rowsOf(table.get('count[]'), { most: 2 })).toEqual([0, 1]);
    const made = table.get('count')?.run({ most: 2 }, {} as JobContext);
    expect(() => checkValue(table.get('count') as LoadedJob, made)).toThrow(/job\(\{ stream: true/);
  });

  it('can be a function that declares it, however it returns its rows', async () => {
    const later = async (args: { most: number }): Promise<AsyncGenerator<number>> => count(args);
    const table = loadJobs({
      later: job({ stream: true, run: later }),
      list: job({ stream: true, run: wrapped(count) }),
    });
    expect([...table.keys()]).toEqual(['later', 'list']);
    for (const named of table.values()) expect(await rowsOf(named, { most: 2 })).toEqual([0, 1]);
  });

  it('is named in the error if an async function returns its rows without declaring it', async () => {
    const table = loadJobs({ later: async (args: { most: number }) => count(args) });
    const later = table.get('later') as LoadedJob;
    const made = await later.run({ most: 2 }, {} as JobContext);
    expect(() => checkValue(later, made)).toThrow(
      /"later" returned rows, but is an async function.*job\(\{ stream: true/,
    );
    // With this code, the caller would ask for a stream that does not exist, and the node would count no failure.
    expect(() => checkValue(later, made)).toThrow(expect.not.objectContaining({ code: valueExpected }));
  });

  it('needs no other declaration if it is resumable', () => {
    const table = loadJobs({ count: job({ resumable: true, run: wrapped(count) }) });
    expect([...table.keys()]).toEqual(['count']);
    expect(table.get('count')).toMatchObject({ stream: true, resumable: true });
  });
});

describe('a function behind a wrapper', () => {
  const table = loadJobs({ add: wrapped(async ({ a, b }: { a: number; b: number }) => a + b) });

  it('can be called for its value', async () => {
    expect(await table.get('add')?.run({ a: 1, b: 2 }, {} as JobContext)).toBe(3);
  });

  it('reports an error if rows are requested', async () => {
    await expect(rowsOf(table.get('add[]'), { a: 1, b: 2 })).rejects.toThrow(/"add" should return rows/);
  });
});

it.each<[unknown, RegExp]>([
  [false, /is an async generator and cannot have stream: false/],
  ['yes', /stream must be true or false; got "yes"/],
])('a generator with stream: %j is refused', (stream, says) => {
  const refused = (): unknown => loadJobs({ it: job({ stream: stream as boolean, run: count }) });
  expect(refused).toThrow(ClusterError);
  expect(refused).toThrow(says);
});

it('a lazy value that a job returns is not fetched to see whether it is rows', async () => {
  const store = new Store({ name: 'values', connector: new MemoryConnector() });
  const value = lazy(await store.put({ n: 1 }));
  expect(() => checkValue({ name: 'pass', run: () => value }, value)).not.toThrow();
});
