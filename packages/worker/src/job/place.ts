// Lets the loader tell a job under which name it is exported, and from which source files. Only checkpoints (workflow
// steps) need that.

import type { LoadedFiles } from '../imprint/loaded-files.ts';
import type { JobContext } from './context.ts';

/** A registered symbol, so that no package has to export it. */
export const placeMark: unique symbol = Symbol.for('muster.job.place');

export interface Place {
  /** The name under which the job is exported. */
  readonly name: string;
  /** Undefined: the process does not know them. */
  readonly files: (() => Promise<LoadedFiles>) | undefined;
}

type Run = (args: unknown, ctx: JobContext) => unknown;

export interface Placed {
  /** Called when the module is loaded. `about`: a second job, which answers questions without running the first. */
  [placeMark](place: Place): { readonly run: Run; readonly about: { readonly name: string; readonly run: Run } };
}
