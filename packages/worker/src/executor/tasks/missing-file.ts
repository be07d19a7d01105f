import { isAbsolute, relative, resolve, toNamespacedPath } from 'node:path';

/** Causes of causes that are looked at. */
const mostCauses = 4;

/**
 * Says in an ENOENT with a relative path where that was looked for: a job's working directory is none that its author has seen.
 * The error is changed in place, and is otherwise what the job has thrown.
 */
export function explainMissingFile(error: unknown): void {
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

/** Of a file or folder that is not there; a command that is not found was looked for elsewhere. */
function relativePathIn({ code, path, syscall = '' }: NodeJS.ErrnoException): string | undefined {
  if (code !== 'ENOENT' || typeof path !== 'string' || syscall.startsWith('spawn')) return undefined;
  if (!isAbsolute(path)) return path;
  // Where Node resolves each path before it uses it, as on Windows, the error has lost the form that the job gave.
  if (toNamespacedPath('.') === '.') return undefined;
  const below = relative('.', path);
  return isAbsolute(below) || below.startsWith('..') ? undefined : below;
}

function explain(error: Error, path: string): void {
  const { message, stack } = error;
  const hint =
    `. A job's working directory is its own: this is ${resolve(path)}. For a file beside the jobs module, use ` +
    `new URL(${JSON.stringify(path)}, import.meta.url); for one that the node keeps, a path in ctx.dataDir.`;
  error.message = message + hint;
  // What is printed of an error is its stack.
  if (stack?.includes(message)) error.stack = stack.replace(message, () => message + hint);
}
