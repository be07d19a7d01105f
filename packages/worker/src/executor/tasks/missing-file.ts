import { basename, isAbsolute, relative, resolve } from 'node:path';
import { directoryAdvice, tmpPrefix } from '../../contract/lost-files.ts';
import { worksInTemporary } from '../working-directory.ts';

/** What to add to an ENOENT: where the file was looked for. A temporary working directory is none that its author has seen. */
export function missingFileHint(error: Error): string | undefined {
  const path = worksInTemporary() ? relativePathIn(error) : undefined;
  if (path === undefined) return undefined;
  return (
    `. A job's working directory is temporary: this is ${resolve(path)}. ${directoryAdvice} For a file beside the jobs module, use ` +
    `new URL(${JSON.stringify(path)}, import.meta.url).`
  );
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
