/* oxlint-disable no-restricted-globals -- a thin shell around the system */
import { realpathSync } from 'node:fs';
import { flushOpened, type Files } from '../files.ts';

/** Windows replaces no file that is open, and opens none that was removed while it is open. Virus scanners open each new file. */
const busy: ReadonlySet<unknown> = new Set(['EPERM', 'EBUSY', 'EACCES']);

/** The file operations of Windows. */
export const files: Files = {
  // Only a handle that may write can flush, also that of a directory.
  flush: (path) => flushOpened(path, 'r+'),
  // Node has no flag for it, and many drives ignore what LMDB asks for.
  writesThrough: false,
  isBusy: (error) => busy.has((error as NodeJS.ErrnoException | undefined)?.code),
  // NTFS may note each access.
  spareTime: 'change',
  pipes: 'served',
  /** Node cannot read access lists. Unless somebody has changed them, only the user and administrators reach what is in a profile. */
  isSheltered(path) {
    try {
      const home = realpathSync.native(process.getBuiltinModule('node:os').userInfo().homedir);
      return `${realpathSync.native(path)}\\`.toLowerCase().startsWith(`${home}\\`.toLowerCase());
    } catch {
      return false;
    }
  },
};
