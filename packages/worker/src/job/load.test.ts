import { describe, expect, it } from 'vitest';
import { actor } from '../../../../features/actor/src/node/define/actor.ts';
import { job } from './job.ts';
import type { JobLimits } from '../contract/limits.ts';
import { loadJobs } from '../../../muster/src/node/load-jobs.ts';

async function bare(): Promise<number> {
  return 1;
}
async function* rows(): AsyncGenerator<number> {
  yield 1;
}

const schema = { '~standard': { version: 1, vendor: 'test', validate: (value: unknown) => ({ value }) } } as const;

describe('loading a jobs module', () => {
  it('accepts async functions, async generators, and results of job()', () => {
    const described = job({ isolation: 'shared', lane: 'io', run: bare });
    const table = loadJobs({ bare, rows, described });
    expect([...table.values()].map(({ name, stream, isolation, lane }) => [name, stream, isolation, lane])).toEqual([
      ['bare', false, 'exclusive', 'default'],
      ['rows', true, 'shared', 'default'],
      ['described', false, 'shared', 'io'],
    ]);
  });

  it('refuses one queue under two names, which would share its inbox', () => {
    const files = { ...actor({ init: () => 0, handlers: { bare } }), [Symbol.for('muster.queue')]: () => undefined };
    expect(() => loadJobs({ files, uploads: files })).toThrow('"files" and "uploads" are the same queue');
  });

  it('runs a job that limits its process in its own executor, and refuses to share that', () => {
    async function* run(): AsyncGenerator<number> {
      yield 1;
    }
    const of = (limits: JobLimits): unknown => loadJobs({ it: job({ limits, run }) }).get('it')?.isolation;
    expect([of({ rows: 5, wall: 1_000 }), of({ cpu: 2 })]).toEqual(['shared', 'exclusive']);
    const sharing = { it: job({ isolation: 'shared', limits: { processes: 1 }, run }) };
    expect(() => loadJobs(sharing)).toThrow(/"it" is "shared" and limits processes, which applies to a whole process/);
  });

  it.each([
    [{ memory: 2 ** 20 }, 'an invalid limit for memory; it must be at least 96 MiB'],
    [{ cpu: '2' }, 'an invalid limit for cpu; it must be at least 0 s'],
    [{ rows: Infinity }, 'an invalid limit for rows'],
    [{ ram: 5 }, 'the unknown limit "ram"; known limits: memory, heap, cpu'],
    [5, 'invalid limits; they must be an object'],
  ])('refuses invalid limits: %j', (limits, says) => {
    expect(() => loadJobs({ it: job({ limits: limits as JobLimits, run: bare }) })).toThrow(says);
  });

  it.each<[object, string]>([
    [{ idempotnt: true }, 'Unknown option "idempotnt" for the job "it"; did you mean "idempotent"?'],
    [{ resumable: 'yes' }, 'The job "it": resumable must be true or false; got "yes"'],
    [{ idempotent: 1 }, 'The job "it": idempotent must be true or false; got 1'],
    [{ lane: '' }, 'The job "it": lane must be the name of a lane; got ""'],
  ])('refuses a job with an invalid option: %j', (options, says) => {
    expect(() => loadJobs({ it: job({ ...options, run: bare }) })).toThrow(says);
  });

  it('accepts the messages of an actor kind as separate jobs', () => {
    const index = actor({ init: () => 1, handlers: { async add() {}, async *all() {} }, concurrent: ['all'] });
    const table = loadJobs({ index, bare });
    expect([...table.values()].map(({ name, stream, actor: role }) => [name, stream, role?.concurrent])).toEqual([
      ['index.add', false, false],
      ['index.all', true, true],
      ['index.$subscribe', true, true],
      ['bare', false, undefined],
    ]);
    expect(table.get('index.add')?.actor).toMatchObject({ kind: 'index', rules: { size: 1_000, overflow: 'reject' } });
  });

  it.each<[object, RegExp]>([
    [{ handlers: { add: bare } }, /The actor "index" has no function "init"/],
    [{ init: bare, handlers: {} }, /The actor "index" has no handlers; define some/],
    [{ init: bare, handlers: { add: 1 } }, /The actor "index": the handler "add" must be a function/],
    [{ init: bare, handlers: { add: bare }, concurrent: ['all'] }, /has no handler "all", which cannot be concurrent/],
    [{ init: bare, handlers: { add: bare }, terminate: 1 }, /terminate must be a function; got number/],
    [{ init: bare, handlers: { add: bare }, trapExit: 'all' }, /trapExit must be a function; got string/],
    [{ init: bare, handlers: { add: bare }, snapshot: bare }, /needs both "snapshot" and "restore", or neither/],
    [{ init: bare, handlers: { add: bare }, args: { put: schema } }, /has no handler "put", which cannot take "args"/],
    [{ init: bare, handlers: { add: bare }, args: { add: 'text' } }, /the args of "add" must be a Standard Schema/],
    [
      { init: bare, handlers: { add: bare }, mailBox: {} },
      /Unknown option "mailBox" .*; did you mean "mailbox"\? Known options: durable, isolation/,
    ],
    [{ init: bare, handlers: { add: bare }, mailbox: { size: 0 } }, /mailbox.size must be a whole number .*; got 0/],
    [{ init: bare, handlers: { add: bare }, restart: { retries: 1 } }, /Unknown option "restart.retries"/],
    [{ init: bare, handlers: { add: bare }, idleMs: 0 }, /idleMs must be milliseconds, 1 or more, or "never"; got 0/],
    [{ init: bare, handlers: { add: bare }, snapshotMs: 5 }, /snapshotMs requires "snapshot" and "restore"/],
    [
      { init: bare, handlers: { add: bare }, snapshot: bare, restore: bare, snapshotMs: 0 },
      /snapshotMs must be milliseconds, 1 or more; got 0/,
    ],
  ])('refuses an actor with an invalid option: %j', (options, says) => {
    expect(() => loadJobs({ index: actor(options as never) })).toThrow(says);
  });

  it('accepts schemas for the arguments of handlers', () => {
    const index = actor({ init: () => 1, args: { add: schema }, handlers: { async add() {}, async clear() {} } });
    expect([...loadJobs({ index }).values()].map((entry) => entry.schema)).toEqual([schema, undefined, undefined]);
  });

  it('refuses two jobs with the same name, and an actor with a dot or a slash in its name', () => {
    const index = actor({ init: () => 1, handlers: { add: bare } });
    expect(() => loadJobs({ index, 'index.add': bare })).toThrow(/Two jobs have the name "index.add"/);
    for (const kind of ['in.dex', 'in/dex'])
      expect(() => loadJobs({ [kind]: index })).toThrow(/Invalid actor name .* must not contain a dot or a slash/);
  });

  it('ignores classes and plain values', () => {
    class Helper {}
    expect([...loadJobs({ Helper, limit: 5, names: ['a'], bare }).keys()]).toEqual(['bare']);
  });

  it('accepts only own exports, so that no name of Object.prototype is a job', () => {
    const table = loadJobs(Object.assign(Object.create({ inherited: bare }), { bare }) as object);
    for (const name of ['inherited', 'constructor', '__proto__', 'toString']) expect(table.get(name)).toBeUndefined();
  });

  it.each(['__proto__', 'constructor', 'toString', 'then', 'toJSON', 'inspect', 'asymmetricMatch', '$$typeof'])(
    'refuses the name %s, which no caller could use',
    (name) => {
      const namespace = Object.defineProperty({}, name, { value: bare, enumerable: true });
      expect(() => loadJobs(namespace)).toThrow(
        `"${name}" cannot be the name of a job, because JavaScript reads this property`,
      );
    },
  );

  it.each(['', 'x'.repeat(129)])('refuses the name "%s", which does not fit into a message', (name) => {
    expect(() => loadJobs({ [name]: bare })).toThrow(/Invalid job name .*; use 1 to 128 bytes/);
  });

  it('ignores other exports whatever their name', () => {
    expect([...loadJobs({ inspect: 1, toJSON: class {}, bare }).keys()]).toEqual(['bare']);
  });

  it.each<[string, unknown]>([
    ['a function', bare],
    ['a described job', job({ run: bare })],
    ['a number', 1],
    ['nothing', null],
    ['a class', class {}],
    ['a function, compiled to CommonJS', { __esModule: true, default: bare, bare }],
  ])('refuses a default export: %s', (_what, exported) => {
    expect(() => loadJobs({ default: exported, bare })).toThrow(/has a default export; export jobs by name/);
  });

  it.each([{}, { default: {} }, { limit: 5 }])('refuses a module without jobs', (namespace) => {
    expect(() => loadJobs(namespace)).toThrow(/exports no jobs; export async functions or async generators by name/);
  });

  it('refuses a synchronous generator and an unknown isolation', () => {
    expect(() => loadJobs({ *plain() {} })).toThrow(/async function\*/);
    expect(() => loadJobs({ odd: job({ isolation: 'alone' as 'shared', run: bare }) })).toThrow(/"alone"/);
  });

  it('finds the jobs of a CommonJS module in its default export', () => {
    expect([...loadJobs({ default: { bare, rows }, bare, 'module.exports': {} }).keys()]).toEqual(['bare', 'rows']);
    const compiled = { __esModule: true, bare };
    expect([...loadJobs({ default: compiled, __esModule: true }).keys()]).toEqual(['bare']);
    const itself: Record<string, unknown> = { bare };
    expect([...loadJobs({ default: Object.assign(itself, { default: itself }) }).keys()]).toEqual(['bare']);
  });

  it('applies the limits of an actor kind to each of its messages', () => {
    const kind = (limits: object) => ({ kept: actor({ init: () => 1, handlers: { async add() {} }, limits }) });
    expect(loadJobs(kind({ memory: 2 ** 30 })).get('kept.add')?.limits).toEqual({ memory: 2 ** 30 });
    expect(() => loadJobs(kind({ heap: 2 ** 30 }))).toThrow(/"kept" limits heap/);
    expect(() => loadJobs(kind({ lines: -1 }))).toThrow(/invalid limit for lines/);
  });
});
