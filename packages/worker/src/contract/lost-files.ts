import type { Warning } from '../wire/messages.ts';
import { heapFile } from './heap-report.ts';

/** The start of the name of each `ctx.tmpDir`. */
export const tmpPrefix = '.muster-tmp-';

export const directoryAdvice =
  "To work in your project's folder, pass directory: '.' to Cluster.local, or start the node with --defaults start or --directory.";

/** The warning for what is in an executor's temporary working directory. Undefined: no job would miss any of it. */
export function lostFiles(names: readonly string[]): Warning | undefined {
  const lost = names.find((name) => name !== heapFile && !name.startsWith(tmpPrefix) && !/^core(?:\.\d+)?$/.test(name));
  if (lost === undefined) return undefined;
  const text = `A job has written "${lost}" to its temporary working directory, which is thrown away with its process. ${directoryAdvice} For temporary files, use ctx.tmpDir.`;
  return { type: 'warning', text, once: 'files' };
}
