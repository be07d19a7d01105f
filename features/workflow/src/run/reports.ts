/** Reports a checkpoint's log lines and failure to its node, which sees neither otherwise. The reports have no secrets of the run. */
import type { FailureText } from './failure.ts';
import { shown } from './failure.ts';
import { masked } from './mask.ts';
import type { SpooledLine } from './spool.ts';

/** The part of a job's context for these reports. Contexts in tests lack it. */
export interface Reporting {
  report?(report: {
    readonly is: 'own' | 'began' | 'lines' | 'failed';
    readonly number?: number;
    readonly series?: string;
    readonly lines?: readonly string[];
    readonly args?: string;
    readonly error?: Error;
  }): void;
  onUncaught?: (error: unknown) => void;
}

/** The maximum number of lines in a report. The node keeps no more. */
export const reportedLines = 20;

export function reportLines(ctx: Reporting, lines: readonly SpooledLine[]): void {
  const own = lines.filter(({ of }) => of === undefined).slice(-reportedLines);
  const texts = own.map(({ message, fields }) =>
    cut(fields === undefined ? message : `${message} ${shown(fields)}`, 500),
  );
  if (texts.length > 0) ctx.report?.({ is: 'lines', lines: texts });
}

/**
 * Reports a failure, unless it is a conflict, which only makes the checkpoint run again. `forms` are the secrets to
 * mask in `args`; `failure` is masked already.
 */
export function reportFailure(ctx: Reporting, failure: FailureText, args: unknown, forms: readonly string[]): void {
  const { message, stack, cause, isConflict } = failure;
  if (isConflict === true) return;
  const error = new Error(cut(message, 1_000), cause === undefined ? {} : { cause: cut(cause, 1_000) });
  const frames = Math.max(0, stack.indexOf('\n    at '));
  error.name = /^\w{1,100}(?=:)/.exec(stack)?.[0] ?? 'Error';
  error.stack = `${error.name}: ${error.message}${frames === 0 ? '' : cut(stack.slice(frames), 4_000)}`;
  ctx.report?.({ is: 'failed', error, ...(args !== undefined && { args: cut(masked(shown(args), forms), 1_000) }) });
}

/** Half of a surrogate pair could not be sent. */
function cut(text: string, max: number): string {
  return Buffer.from(text.slice(0, max)).toString();
}
