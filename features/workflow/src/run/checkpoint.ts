/**
 * `checkpoint()`, which turns a user's function into a step of a workflow. The resulting job answers three requests of
 * the engine: describe its code, run an attempt, and return an attempt's log lines.
 */
import { refuseUnknown } from '@muster/base';
import { rowsName } from '@muster/rexi';
import type { JobContext, JobLimits } from '@muster/worker/jobs';
import { job } from '@muster/worker/jobs';
import type { Code, LoadedFiles } from '../code/code-hash.ts';
import { callerFile, rememberSource, textHash } from '../code/text-hash.ts';
import type { CodePrint } from '../plan/changes.ts';
import { bad } from '../plan/registration.ts';
import type { CheckpointContext, LinesRequest, RunRequest, Spoiling } from './attempt.ts';
import { linesOf, perform, textOf } from './attempt.ts';
import type { Reporting } from './reports.ts';

/** Options of `checkpoint`; the first two are those of `job`. */
export interface CheckpointSettings {
  readonly lane?: string;
  readonly limits?: JobLimits;
  /** Checks the arguments before anything runs: returns or throws what is wrong with them. */
  readonly check?: (args: never) => string | undefined | void;
  /**
   * A version that replaces the hash of its code. Raising it undoes and repeats the completed checkpoint, and all that
   * were completed later.
   */
  readonly version?: string | number;
}

/** Asks for the hashes of its code, and checks these arguments. */
export interface DescribeRequest {
  readonly do: 'describe';
  readonly args: readonly unknown[];
}

/** A request of the engine to the job of a checkpoint. */
export type CheckpointRequest = DescribeRequest | RunRequest | LinesRequest;

export interface Description extends CodePrint {
  readonly problems: readonly (string | undefined)[];
  /** It has no `check`, so the description holds for any arguments. Nodes of 0.6 do not say. */
  readonly isUnchecked?: boolean;
}

/** A checkpoint as its module exports it. */
export type CheckpointJob<Args = never, Result = unknown> = {
  /** With the context of a checkpoint, as in a unit test, this is its own function. */
  readonly run: (args: Args, ctx: CheckpointContext) => Result;
} & ReturnType<typeof job<CheckpointRequest, Promise<unknown>>>;

/** A node passes this to a checkpoint when it loads the jobs module. */
interface LoadContext {
  readonly name: string;
  readonly files: (() => Promise<LoadedFiles>) | undefined;
}

/** The hidden job that describes a checkpoint. Other jobs have none, so asking cannot run one by mistake. */
export function describerOf(name: string): string {
  return rowsName(`${name}?`);
}

/**
 * Makes a checkpoint of a function. Export it from your jobs module.
 *
 * Its code is what its export uses, as the node has loaded it: the function, a wrapper around it, and the variables that these name, also
 * in files that are imported or required by a relative path. Other checkpoints and the definition of the run are no part of it. Three rules say how much counts:
 *
 * 1. A variable counts with all that its module assigns to it outside of functions, and with the conditions and loops around that. Calls of `push`,
 *    `unshift`, `splice`, `sort`, `reverse`, `set`, `add`, `delete`, `clear`, `Object.assign` and `Object.defineProperty` count as assignments.
 * 2. Of a module or an object literal, only the members that the code names count, as in `config.port`, `this.port` or `const { port } = config`.
 *    The literal may be frozen, or chosen with `? :` or `&&`. A spread or a computed key in it counts for every member that it may give. Code that passes the object on, or reads it by a computed key, names all members.
 * 3. Any other value counts as a whole, such as a list, a class, an enum, or a call with its arguments. So one more item in a list of migrations changes every
 *    checkpoint that reads it. Pass each its item in `args` instead. Checkpoints that one call makes, as in `export const { a, b } = makeSteps(…)`, have the same code.
 *
 * Every edit of this code is a change, even a harmless one, except for comments, layout, types, names of variables and the settings of `checkpoint()`.
 * These do not count, although they may change what it does:
 *
 * - packages, the values of environment variables, and all files that it only reads, such as `001.sql`: pass their text in `args`;
 * - files that it imports by a computed name, which is anything but a fixed text, alone or in `new URL(…, import.meta.url)`;
 * - what any other function does to a variable while the module loads, also a callback of `forEach`, and what is done to it by another module or through another variable;
 * - statements that only decide by throwing or returning whether an assignment is reached, as `accessSync(file)` in a `try`;
 * - what a function reads from `this`, if a wrapper gets it by its name, as in `{ up: retry(up) }`;
 * - members that the module sets on a package, on a function or on what a call has returned, unless the checkpoint names them: `api.defaults.baseURL = …` does not count for `api.post()`.
 *
 * A file that cannot be parsed counts as a whole. So does one that a checkpoint imports while it runs, unless it takes the names at once:
 * `const { migrate } = await import('./steps.mjs')`. Settings that pass through a wrapper count as code. A minifier may change any checkpoint.
 * @example
 * export const migrate = checkpoint(async ({ to }, ctx) => {
 *   const database = await ctx.document.one('/database');
 *   ctx.log('migrating', { to });
 *   ctx.document.set(database, { version: to });
 * });
 */
export function checkpoint<Args, Result = unknown>(
  work: (args: Args, ctx: CheckpointContext) => Result,
  settings?: CheckpointSettings,
): CheckpointJob<Args, Result>;
// `ReturnType<typeof checkpoint>` takes the last of these, and every checkpoint must fit that type.
export function checkpoint(
  work: (args: never, ctx: CheckpointContext) => unknown,
  settings?: CheckpointSettings,
): CheckpointJob;
export function checkpoint(
  work: (args: never, ctx: CheckpointContext) => unknown,
  options: CheckpointSettings = {},
): CheckpointJob {
  refuseUnknown(options, ['lane', 'limits', 'check', 'version'], 'checkpoint');
  const { lane, limits, check, version } = options;
  const source = work.toString();
  const file = callerFile(checkpoint);
  rememberSource(file, source);
  const runAt = (loaded?: LoadContext) => {
    const parsed = async (): Promise<string | undefined> =>
      loaded?.files && ((await codeIn(loaded.files)).hashOf(loaded.name) ?? textHash(file, source));
    return async (request: CheckpointRequest, ctx: JobContext): Promise<unknown> => {
      if (request.do !== 'run') (ctx as Reporting).report?.({ is: 'own' });
      if (request.do === 'lines') return linesOf(request, ctx);
      const stated = version === undefined ? undefined : String(version);
      if (request.do === 'describe') {
        const problems = request.args.map((args) => problemOf(check, args));
        return {
          code: textHash(file, source),
          parsed: await parsed(),
          version: stated,
          problems,
          isUnchecked: check === undefined,
        } satisfies Description;
      }
      // This process may have other code than the one that has described the checkpoint.
      const ran = { parsed: await parsed().catch(() => undefined), version: stated };
      const code = ran.parsed === undefined ? undefined : loaded?.files && (await codeIn(loaded.files));
      await code?.files.hold?.();
      const runsScripts = loaded !== undefined && code?.runsScripts(loaded.name) === true;
      const outcome = await perform(
        (args, context) => {
          const problem = request.isUnchecked === true ? problemOf(check, args) : undefined;
          if (problem !== undefined) throw bad(`the arguments of "${request.attempt.checkpoint}": ${problem}`);
          return work(args as never, context);
        },
        { ...request, timeout: Math.min(request.timeout ?? Infinity, limits?.wall || Infinity) },
        ctx,
        runsScripts,
      );
      if (runsScripts)
        (ctx as Spoiling).spoilProcess?.(
          `the checkpoint ${loaded.name} may have loaded a script, which runs only once in a process`,
        );
      return { ...outcome, ran };
    };
  };
  const unplaced = runAt();
  return job<CheckpointRequest, Promise<unknown>>({
    isolation: 'exclusive',
    ...(lane !== undefined && { lane }),
    ...(limits !== undefined && { limits }),
    run: (given, ctx) =>
      'document' in ctx ? (work(given as never, ctx as unknown as CheckpointContext) as never) : unplaced(given, ctx),
    ...{
      [Symbol.for('muster.job.place')]: (loaded: LoadContext) => {
        const run = runAt(loaded);
        return { run, about: { name: describerOf(loaded.name), run } };
      },
    },
  }) as unknown as CheckpointJob;
}

const codes: WeakMap<object, Promise<Code>> = new WeakMap();

/** The parser is loaded only by processes that need it. */
function codeIn(files: () => Promise<LoadedFiles>): Promise<Code> {
  const code = codes.get(files) ?? import('../code/code-hash.ts').then(async (made) => new made.Code(await files()));
  codes.set(files, code);
  // Try again next time: a missing parser may be back after an installation.
  code.catch(() => codes.delete(files));
  return code;
}

function problemOf(check: CheckpointSettings['check'], args: unknown): string | undefined {
  try {
    return check?.(args as never) ?? undefined;
  } catch (error) {
    return textOf(error).message;
  }
}
