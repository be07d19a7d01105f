import { lstat } from 'node:fs/promises';
import { ClusterError } from '../cluster-error.ts';
import { makeDirectory } from './make-directory.ts';
import { isOfFsGroup, ownUser, privacyOf, warnOfOthers, warnOnce } from './privacy.ts';

/**
 * Creates a directory that only its owner can access, unless it exists. Volumes of container platforms belong to root,
 * and are accepted with a warning if others can write to them. So is a directory that Kubernetes has opened to the pod's group.
 * @throws ClusterError `bad_options` for a directory that all users can access or that belongs to another user, because
 * they could change the objects
 */
export async function privateDirectory(path: string): Promise<void> {
  await makeDirectory(path).catch(({ code, message }: NodeJS.ErrnoException) => {
    if (code !== 'EEXIST') throw refused(path, `cannot be made: ${message}`);
  });
  const found = await lstat(path);
  if (found.isSymbolicLink()) throw refused(path, 'is a symbolic link; name the directory that it leads to');
  if (!found.isDirectory()) throw refused(path, 'is no directory');
  const isTrusted = found.uid === 0 || found.uid === (ownUser() ?? found.uid);
  if (!isTrusted) throw refused(path, 'belongs to another user; name one of your own');
  const privacy = privacyOf(path, found);
  if (privacy === 'group' && isOfFsGroup(found)) {
    const cure = `set fsGroupChangePolicy: OnRootMismatch, and run: chmod 700 ${path}`;
    return warnOnce(path, `The group ${found.gid} can change the directory ${path}. If fsGroup did that, ${cure}`);
  }
  if (privacy === 'group' || privacy === 'open') throw refused(path, `is open to others; run: chmod 700 ${path}`);
  if (privacy === 'doubtful')
    warnOfOthers(
      path,
      `Not only this user can enter the directory ${path}; a new directory inside it would be private.`,
    );
}

function refused(path: string, why: string): ClusterError {
  return new ClusterError('bad_options', `The directory ${path} ${why}.`);
}
