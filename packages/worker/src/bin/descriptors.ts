import type { Stats } from 'node:fs';
import { fstatSync, lstatSync, readdirSync, readlinkSync } from 'node:fs';

export const standardError = 2;

/** Whether standard output and standard error lead into one pipe, as after `2>&1` or under systemd. */
export const isOnePipe: boolean = pipeOf(1) !== undefined && pipeOf(1) === pipeOf(standardError);

/** Names the pipe or socket of a descriptor. Undefined: its writes wait for no reader. */
export function pipeOf(fd: number): string | undefined {
  const stats = statsOf(fd);
  // macOS and Windows have no number for some of them.
  return stats?.isFIFO() || stats?.isSocket() ? `${stats.dev}/${stats.ino || `fd ${fd}`}` : undefined;
}

/** The descriptor in a path such as `/dev/fd/7`. */
export function descriptorIn(path: string): number | undefined {
  const digits = /\/(?:dev|self)\/fd\/(\d+)$/.exec(path)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

export const notPassed = 'no file is open under this number; npx, npm run and sudo pass none on';

/**
 * Whether the parent has opened a descriptor for this process. Node takes the free numbers for its event loop, and for pipes of which it
 * has both ends. Only Linux tells those apart.
 */
export function wasPassed(fd: number): boolean {
  if (statsOf(fd) === undefined) return false;
  const own = linkOf(fd);
  if (own?.target.startsWith('pipe:') !== true) return own?.target.startsWith('anon_inode:') !== true;
  const all = readdirSync('/proc/self/fd').map((name) => linkOf(Number(name)));
  return !all.some((other) => other?.target === own.target && other.mode !== own.mode);
}

function statsOf(fd: number): Stats | undefined {
  try {
    return fstatSync(fd);
  } catch {
    return undefined;
  }
}

/** The mode of the link shows whether the descriptor reads or writes. */
function linkOf(fd: number): { readonly target: string; readonly mode: number } | undefined {
  try {
    return { target: readlinkSync(`/proc/self/fd/${fd}`), mode: lstatSync(`/proc/self/fd/${fd}`).mode };
  } catch {
    return undefined;
  }
}
