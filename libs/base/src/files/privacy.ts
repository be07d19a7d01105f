/* oxlint-disable no-restricted-globals -- who may read a file depends on the user that this process runs as */
// Decides whether other users can read a file or directory, and reads secrets with that check.
import { expectPassed, os, readGiven } from '@muster/base/os';
import { messageOf, warn } from '../warn.ts';
import { chmodSync, statSync, type Stats } from 'node:fs';
import { badOptions, ClusterError } from '../cluster-error.ts';

/**
 * Which users can read a file or enter a directory:
 * - `private`: nobody who should not. Container platforms mount secrets that belong to root and have mode 0440, 0444 or 0644; nobody else is
 *   in the container.
 * - `doubtful`: others than its owner, and this process cannot change that. On Windows: whatever lies outside the user's profile.
 * - `group`, `open`: its group, or all users. `chmod` would help.
 */
export type Privacy = 'private' | 'doubtful' | 'group' | 'open';

export function privacyOf(path: string, { mode, uid }: Pick<Stats, 'mode' | 'uid'>): Privacy {
  const isSheltered = os.files.isSheltered(path);
  if (isSheltered !== undefined) return isSheltered ? 'private' : 'doubtful';
  if ((mode & 0o077) === 0) return 'private';
  const isChangeable = canChange(path, mode);
  // Root can change every file that is not on a read-only mount. It recognises a mounted secret by its lack of write permissions.
  const isMounted = uid === 0 && (mode & 0o022) === 0 && (!isChangeable || (mode & 0o222) === 0);
  if (isMounted) return 'private';
  if (!isChangeable) return 'doubtful';
  return (mode & 0o007) === 0 ? 'group' : 'open';
}

/** The number of the user that this process runs as, who may have no name; undefined on Windows. */
export function ownUser(): number | undefined {
  return process.geteuid?.();
}

/** Whether a directory looks as the kubelet leaves a private one at each mount: mode 2770, with a group of this process. */
export function isOfFsGroup({ mode, gid }: Pick<Stats, 'mode' | 'gid'>): boolean {
  return (mode & 0o7777) === 0o2770 && (process.getgroups?.().includes(gid) ?? false);
}

/** Sets the mode that the file has already: this fails where `chmod` would, on a read-only mount and for a file of another user. */
function canChange(path: string, mode: number): boolean {
  try {
    chmodSync(path, mode & 0o7777);
    return true;
  } catch {
    return false;
  }
}

/**
 * Reads a secret or a private key. A warning of the process tells of a file whose mode is doubtful.
 * @throws ClusterError `bad_options` for a file that cannot be read, and for one that all users can read.
 */
export function readSecretFile(path: string): string {
  try {
    expectPassed(path);
    const found = statSync(path);
    if (found.isDirectory()) throw badOptions(`"${path}" is a directory; name a file.`);
    const privacy = privacyOf(path, found);
    const mode = `mode ${(found.mode & 0o777).toString(8).padStart(4, '0')}`;
    if (privacy === 'open')
      throw badOptions(`All users can read the secret in ${path} (${mode}); run: chmod 600 ${path}`);
    if (privacy !== 'private') warnOfOthers(path, `Not only its owner can read the secret in ${path} (${mode}).`);
    return readGiven(path);
  } catch (error) {
    if (error instanceof ClusterError) throw error;
    throw badOptions(`The file "${path}" cannot be read: ${messageOf(error)}`, { cause: error });
  }
}

const warned: Set<string> = new Set();

/** Warns once of each path, since certificates are read again and again. */
export function warnOnce(path: string, text: string, code: string = 'MUSTER_PRIVACY'): void {
  if (warned.has(path)) return;
  warned.add(path);
  warn(text, { code });
}

/** Warns of a path that is not private. `text` is used on systems with file modes; Windows gets its own warning. */
export function warnOfOthers(path: string, text: string): void {
  const outside = `${path} is outside your user profile, so other users may be able to read and change it. Move it there, or check it with icacls.`;
  warnOnce(path, os.files.isSheltered(path) === undefined ? text : outside);
}
