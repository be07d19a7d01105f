// Finds out whether a job returns a value or yields rows, and checks its result against that.
import { valueExpected } from '@muster/rexi';
import type { JobContext } from './context.ts';

/** The function of a job. */
export type JobFunction = (args: unknown, ctx: JobContext) => unknown;

/** The kind of a job's result, if known before it runs. */
export type Kind = 'value' | 'rows' | 'plain rows' | 'either';

/**
 * How compilers write an async generator for older versions of JavaScript: a function whose first statement returns the
 * result of a helper.
 */
const compiled = /^(?:function\b)?\s*[\w$]*\s*\([\w$\s,]*\)\s*(?:=>\s*)?\{\s*return [\w$.(, ]*__asyncGenerator\)?\(/;

export function kindOf(run: object): Kind {
  switch (Object.prototype.toString.call(run)) {
    case '[object AsyncGeneratorFunction]':
      return 'rows';
    case '[object AsyncFunction]':
      return 'value';
    case '[object GeneratorFunction]':
      return 'plain rows';
    default:
      return compiled.test(Function.prototype.toString.call(run)) ? 'rows' : 'either';
  }
}

/** The rows of a job that is not a generator itself, but returns one or a promise of one. */
export function runForRows(name: string, run: JobFunction): JobFunction {
  return (args, ctx) => {
    const made = run(args, ctx);
    return isRows(made) ? made : rowsOf(name, made);
  };
}

async function* rowsOf(name: string, made: unknown): AsyncGenerator<unknown, unknown, undefined> {
  const rows = await made;
  if (!isObject(rows) || !(Symbol.asyncIterator in rows))
    throw new TypeError(`The job "${name}" should return rows, but returned a value; use call.`);
  return yield* rows as AsyncIterable<unknown>;
}

/**
 * Checks what a job has returned that should return a value.
 * @throws TypeError for rows. If the job can be streamed, its code makes the caller ask for them.
 */
export function checkValue({ name, run }: { readonly name: string; readonly run: object }, made: unknown): void {
  if (!isRows(made)) return;
  if (kindOf(run) !== 'value') throw Object.assign(new TypeError(hidden(name)), { code: valueExpected });
  throw new TypeError(
    `The job "${name}" returned rows, but is an async function; make it an "async function*", or declare it with job({ stream: true, run }).`,
  );
}

function hidden(name: string): string {
  return `The job "${name}" returned rows, which its function does not show; use stream, or declare it with job({ stream: true, run }).`;
}

/** Whether it is a generator that can be ended. Lists have no `return`. */
function isRows(value: unknown): value is AsyncGenerator {
  return isObject(value) && Symbol.asyncIterator in value && 'next' in value && 'return' in value;
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}
