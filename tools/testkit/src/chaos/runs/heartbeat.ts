// Lets the jobs of chaos runs touch a file while they live, so that the test can tell when each one really stopped.
import type { JobContext } from '@muster/worker';
import { openSync, writeSync } from 'node:fs';
import { join } from 'node:path';

/** The arguments of all jobs. */
export interface Beating {
  /** The directory in which each running job keeps updating its own file. */
  readonly beat: string;
  /** The name of the object server, if there is one. */
  readonly objects: string;
  readonly secretFile: string;
}

export const fileOf = ({ beat }: Beating, { ref, node }: JobContext): string => join(beat, `${node}-${ref}`);

/**
 * Writes a job's heartbeat to a file. Overwrites the same byte, so that the file's modification time is that of the last
 * heartbeat.
 */
export function heart(args: Beating, ctx: JobContext): () => void {
  const file = openSync(fileOf(args, ctx), 'a');
  return () => void writeSync(file, '.', 0);
}
