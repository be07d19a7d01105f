import { existsSync } from 'node:fs';

/**
 * Whether `muster chaos` is killing an executor on purpose, which it marks with a file. Such a death says nothing about the
 * job, so it does not count towards poison, the failure of a lane, or the restarts of an actor.
 */
export function isKillStaged(): boolean {
  const mark = process.env['MUSTER_CHAOS_KILL'];
  return mark !== undefined && existsSync(mark);
}
