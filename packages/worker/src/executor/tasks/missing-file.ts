import { basename, isAbsolute, relative, resolve } from 'node:path';
import { directoryAdvice, tmpPrefix } from '../../contract/lost-files.ts';
import { worksInTemporary } from '../working-directory.ts';

/** Causes of causes that are looked at. */
const mostCauses = 4;

/**
 * Says in an ENOENT where the file was looked for: a temporary working directory is none that its author has seen.
 * The error is changed in place, and is otherwise what the job has thrown.
 */
export function explainMissingFile(error: unknown): void {
  if (!worksInTemporary()) return;
  try {
    let cause = error;
    for (let step = 0; cause instanceof Error && step < mostCauses; step += 1) {
      const path = relativePathIn(cause);
      if (path !== undefined) return explain(cause, path);
      cause = cause.cause;
    }
  } catch {
    // It cannot be read or changed, and goes as it is.
  }
}

/** Of a file or folder that is not there; a command without a path was looked for elsewhere. */
function relativePathIn({ code, path, syscall = '' }: NodeJS.ErrnoException): string | undefined {
  if (code !== 'ENOENT' || typeof path !== 'string') return undefined;
  if (syscall.startsWith('spawn') && basename(path) === path) return undefined;
  if (!isAbsolute(path)) return path;
  // The job may have resolved it, as with `join(process.cwd(), name)`. On Windows, Node does that.
  const below = relative('.', path);
  return isAbsolute(below) || below.startsWith('..') || below.startsWith(tmpPrefix) ? undefined : below;
}

function explain(error: Error, path: string): void {
  const { message, stack } = error;
  const hint =
    `. A job's working directory is temporary: this is ${resolve(path)}. ${directoryAdvice} For a file beside the jobs module, use ` +
    `new URL(${JSON.stringify(path)}, import.meta.url).`;
  // A module may keep an error, and throw it for each job.
  if (message.endsWith(hint)) return;
  error.message = message + hint;
  // What is printed of an error is its stack.
  if (stack?.includes(message)) error.stack = stack.replace(message, () => message + hint);
}
