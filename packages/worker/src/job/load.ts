// Reads the exports of a jobs module, validates them, and builds its table of jobs.
import { badOptions, finiteMark, unknownText } from '@muster/base';
import { isReservedName, rowsName } from '@muster/rexi';
import { resolveRefs } from '@muster/store';
import type { Isolation, JobEntry } from '../contract/executor.ts';
import type { JobContext } from './context.ts';
import type { Job, RefArgs } from './job.ts';
import { jobMark } from './job.ts';
import type { JobLimits } from '../contract/limits.ts';
import { checkLimits, ofProcesses } from '../contract/limits.ts';
import type { Place, Placed } from './place.ts';
import { placeMark } from './place.ts';
import { kindOf, runForRows } from './rows.ts';
import type { StandardSchema } from './standard-schema.ts';

/** A runnable job: its table entry and its code. */
export interface LoadedJob extends JobEntry {
  readonly schema: StandardSchema | undefined;
  /** How references in its arguments are passed. */
  readonly refs: RefArgs;
  readonly run: (args: unknown, ctx: JobContext) => unknown;
}

/** A further kind of exports that stands for jobs. */
export interface Definitions {
  /** Such an export has this property. */
  readonly mark: symbol;
  /** Sees all exports first, and may add some. */
  prepare(exports: [string, unknown][]): void;
  describe(name: string, exported: object): LoadedJob[];
}

/** `loadJobs` with the extensions of a node. */
export type LoadModule = (namespace: object, files?: Place['files']) => Promise<ReadonlyMap<string, LoadedJob>>;

/** The options of a job. */
const options: readonly string[] = [
  'args',
  'isolation',
  'lane',
  'limits',
  'idempotent',
  'resumable',
  'ranged',
  'writes',
  'stream',
  'run',
] satisfies (keyof Job)[];

/** Maximum length of a name in bytes, as in casts. */
const maxNameBytes = 128;

/**
 * The jobs that a module exports, by name: async functions, async generators, results of `job()`, and `more`.
 * Classes and other values are ignored.
 * @throws ClusterError `bad_options` for a module without jobs, a default export, an invalid name, or a synchronous
 * generator.
 */
export function loadJobs(
  namespace: object,
  files?: Place['files'],
  more?: Definitions,
): ReadonlyMap<string, LoadedJob> {
  const table = new Map<string, LoadedJob>();
  const exports = exportsOf(namespace, more);
  more?.prepare(exports);
  for (const [name, exported] of exports) {
    const jobs = more && hasMark(exported, more.mark) ? more.describe(name, exported) : describe(name, exported, files);
    for (const described of jobs) {
      if (table.has(described.name)) throw badOptions(`Two jobs have the name "${described.name}"; rename one.`);
      table.set(described.name, described);
    }
  }
  if (table.size === 0)
    throw badOptions('The jobs module exports no jobs; export async functions or async generators by name.');
  return table;
}

function exportsOf(namespace: object, more: Definitions | undefined): [string, unknown][] {
  if (!('default' in namespace)) return Object.entries(namespace);
  // A CommonJS module is its own default export. Node finds only some of its names in addition.
  const { default: whole, 'module.exports': _, ...named } = namespace as Record<string, unknown>;
  const isModule = typeof whole === 'object' && whole !== null && !(jobMark in whole || (more && more.mark in whole));
  // If it was compiled from an ES module, `default` is that module's default export.
  if (!isModule || ('default' in whole && whole.default !== whole))
    throw badOptions('The jobs module has a default export; export jobs by name.');
  const { default: _itself, __esModule: _mark, ...all } = { ...whole, ...named } as Record<string, unknown>;
  return Object.entries(all);
}

function describe(name: string, exported: unknown, files: Place['files']): LoadedJob[] {
  if (isJob(exported)) return isPlaced(exported) ? placed(exported, { name, files }) : entries(name, exported);
  if (typeof exported !== 'function' || isClass(exported)) return [];
  return entries(name, { run: exported as Job['run'] });
}

function isPlaced(job: object): job is Placed {
  return placeMark in job;
}

/** The job, and the hidden one that describes it. */
function placed(job: Partial<Job> & Placed, place: Place): LoadedJob[] {
  const { run, about } = job[placeMark](place);
  const own = entry(place.name, { ...job, run });
  if (Buffer.byteLength(about.name) > maxNameBytes)
    throw badOptions(`The name of the job "${place.name}" is too long; shorten it.`);
  return [own, { ...own, ...about }];
}

/** Two entries if it is not known before a call whether the job returns a value or rows. */
function entries(name: string, described: Partial<Job> & Pick<Job, 'run'>): LoadedJob[] {
  const own = entry(name, described);
  const isUndecided = !own.stream && described.stream === undefined && kindOf(described.run) === 'either';
  const rows = rowsName(name);
  if (!isUndecided || Buffer.byteLength(rows) > maxNameBytes) return [own];
  return [own, { ...entry(name, { ...described, stream: true }), name: rows }];
}

export function entry(name: string, described: Partial<Job> & Pick<Job, 'run'>): LoadedJob {
  const { run, args, isolation, lane, limits, idempotent, resumable, ranged, writes } = described;
  checkName(name);
  checkOptions(name, described);
  if (typeof run !== 'function') throw badOptions(`The job "${name}" has no function "run".`);
  if (isolation !== undefined && !isIsolation(isolation))
    throw badOptions(
      `The job "${name}" has the unknown isolation "${String(isolation)}"; use "shared", "exclusive" or "inline".`,
    );
  const alone = limits !== undefined && needsOwnProcess(name, limits, isolation);
  const [stream, streamed] = streamOf(name, described);
  const refs = refArgs(name, args);
  if (resumable === true && !stream)
    throw badOptions(`The job "${name}" is a function and has no rows; only a generator can be resumable.`);
  return {
    name,
    stream,
    isolation: isolation ?? (alone ? 'exclusive' : defaultIsolation(stream)),
    ...(stream && isolation === undefined && !alone && { spreads: true }),
    ...(!stream && isolation === 'exclusive' && { neverShares: true }),
    lane: lane ?? 'default',
    limits,
    idempotent: idempotent === true,
    resumable: resumable === true,
    ranged: ranged === true,
    ...(writes && { writes }),
    ...(finiteMark in described && { isFinite: true }),
    schema: typeof args === 'object' ? args : undefined,
    refs,
    run: refs === 'values' ? withValues(streamed, stream) : streamed,
  };
}

/** Finds invalid options, e.g. typos. */
function checkOptions(name: string, described: Partial<Job>): void {
  const unknownOption = Object.keys(described).find((option) => !options.includes(option));
  if (unknownOption !== undefined) throw badOptions(unknownText(unknownOption, options, { of: `the job "${name}"` }));
  const { lane, idempotent, resumable, ranged, writes, stream } = described as Readonly<Record<string, unknown>>;
  if (lane !== undefined && (typeof lane !== 'string' || lane === ''))
    throw badOptions(`The job "${name}": lane must be the name of a lane; got ${JSON.stringify(lane)}.`);
  if (writes !== undefined && typeof writes !== 'boolean' && writes !== 'commutative')
    throw badOptions(`The job "${name}": writes must be true, false or 'commutative'; got ${JSON.stringify(writes)}.`);
  for (const [option, value] of Object.entries({ idempotent, resumable, ranged, stream })) {
    if (value !== undefined && typeof value !== 'boolean')
      throw badOptions(`The job "${name}": ${option} must be true or false; got ${JSON.stringify(value)}.`);
  }
}

function refArgs(name: string, args: Job['args']): RefArgs {
  if (typeof args !== 'string') return 'refs';
  if (args === 'refs' || args === 'lazy' || args === 'values') return args;
  throw badOptions(`The job "${name}" has invalid args "${String(args)}"; use "refs", "lazy", "values" or a schema.`);
}

/** The contexts of jobs that never began, since a value of their arguments could not be fetched. */
export const lackedValues: WeakSet<object> = new WeakSet();

/** Fetches the values of references in the arguments before the job starts. */
function withValues(run: LoadedJob['run'], stream: boolean): LoadedJob['run'] {
  const valuesOf = (args: unknown, ctx: JobContext): Promise<unknown> =>
    resolveRefs(args, (ref) => ref.get({ signal: ctx.signal, deadline: ctx.deadline })).catch((error: unknown) => {
      lackedValues.add(ctx);
      throw error;
    });
  if (!stream) return async (args, ctx) => run(await valuesOf(args, ctx), ctx);
  return async function* (args, ctx) {
    return yield* run(await valuesOf(args, ctx), ctx) as AsyncGenerator;
  };
}

/** Whether a limit requires the job's own process. */
export function needsOwnProcess(name: string, limits: JobLimits, isolation: Isolation | undefined): boolean {
  checkLimits(limits, `The job "${name}"`);
  const found = ofProcesses.find((limit) => limits[limit] !== undefined);
  if (found !== undefined && isolation !== undefined && isolation !== 'exclusive')
    throw badOptions(
      `The job "${name}" is "${isolation}" and limits ${found}, which applies to a whole process; make it "exclusive", or limit its lane at the node.`,
    );
  return found !== undefined;
}

const isolations: readonly unknown[] = ['shared', 'exclusive', 'inline'] satisfies Isolation[];

export function isIsolation(value: unknown): value is Isolation {
  return isolations.includes(value);
}

function defaultIsolation(stream: boolean): Isolation {
  return stream ? 'shared' : 'exclusive';
}

export function checkName(name: string): void {
  if (isReservedName(name))
    throw badOptions(
      `"${name}" cannot be the name of a job, because JavaScript reads this property of every value; rename it, or do not export it.`,
    );
  if (name === '' || Buffer.byteLength(name) > maxNameBytes) {
    throw badOptions(`Invalid job name "${name.slice(0, maxNameBytes)}"; use 1 to ${maxNameBytes} bytes.`);
  }
}

/** Whether it yields rows, and the function that runs it. */
function streamOf(
  name: string,
  { run, stream, resumable }: Partial<Job> & Pick<Job, 'run'>,
): [boolean, LoadedJob['run']] {
  const kind = kindOf(run);
  if (kind === 'plain rows') throw badOptions(`The job "${name}" is a synchronous generator; use "async function*".`);
  if (kind === 'rows' && stream === false)
    throw badOptions(`The job "${name}" is an async generator and cannot have stream: false.`);
  const isStream = stream ?? (kind === 'rows' || (kind === 'either' && resumable === true));
  const own = run as LoadedJob['run'];
  return [isStream, isStream && kind !== 'rows' ? runForRows(name, own) : own];
}

export function hasMark(value: unknown, mark: symbol): value is object {
  return typeof value === 'object' && value !== null && mark in value;
}

/** Whether an export is a job. */
export function isRun(value: unknown): boolean {
  return isJob(value) || (typeof value === 'function' && !isClass(value));
}

function isJob(value: unknown): value is Job {
  return hasMark(value, jobMark);
}

function isClass(value: object): boolean {
  return /^class\b/.test(Function.prototype.toString.call(value));
}
