/* oxlint-disable no-restricted-globals -- a thin shell around the system */
// Named local sockets on macOS, which has no abstract namespace. Each name is a socket file plus a lock file. The lock
// decides who owns the name, and the files of killed owners are swept.
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  rmSync,
  statSync,
} from 'node:fs';
import type { Server } from 'node:net';
import { digestOf, listenAt, type HeldName, type Sockets } from '../sockets.ts';

/** O_EXLOCK of macOS and the BSDs, for which Node has no name. The kernel ends such a lock with its process. */
const exclusive = 0x20;
/** How often to poll, and at what interval in ms, until the holder of a lock begins to listen or releases it. */
const looks = { most: 100, pause: 10 };

const codeOf = (error: unknown): string | undefined => (error as NodeJS.ErrnoException).code;

/**
 * The private folder of the sockets. Not below TMPDIR: all processes of a user must agree on it, whatever their
 * environment, and a socket's path has at most 103 bytes.
 */
function directory(): string {
  const user = process.geteuid?.();
  const path = `/tmp/muster-sockets-${user}`;
  mkdirSync(path, { recursive: true, mode: 0o700 });
  const found = lstatSync(path);
  if (found.isDirectory() && found.uid === user && (found.mode & 0o077) === 0) return path;
  throw new Error(`${path} is not a directory that only user ${user} can enter; remove it`);
}

/** Locks the file beside a socket, and returns the function that unlocks it. Undefined if it is locked already. */
function lock(socket: string): (() => void) | undefined {
  const { O_CREAT, O_RDWR, O_NONBLOCK } = constants;
  const path = `${socket}.lock`;
  let file: number;
  try {
    file = openSync(path, O_CREAT | O_RDWR | O_NONBLOCK | exclusive, 0o600);
  } catch (error) {
    if (codeOf(error) === 'EAGAIN') return undefined;
    throw error;
  }
  const isThere = (): boolean => statSync(path, { throwIfNoEntry: false })?.ino === fstatSync(file).ino;
  // The last owner may have removed the file between our finding and our locking it.
  if (!isThere()) {
    closeSync(file);
    return undefined;
  }
  return () => {
    if (isThere()) rmSync(path, { force: true });
    closeSync(file);
  };
}

/** Whether nobody answers. That alone does not free a name: macOS also refuses connections while a server's queue is full. */
function isSilent(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = process.getBuiltinModule('node:net').connect(path, () => (socket.destroy(), resolve(false)));
    socket.on('error', (error) => resolve(codeOf(error) === 'ECONNREFUSED' || codeOf(error) === 'ENOENT'));
  });
}

/** Removes the socket of an owner that was killed. Having the lock is not enough: the system clears old files out of /tmp. */
async function clear(path: string): Promise<boolean> {
  if (!existsSync(path)) return true;
  if (!(await isSilent(path))) return false;
  rmSync(path, { force: true });
  return true;
}

/** Removes the files of killed processes. Most names are used once, so no later owner would do that. */
async function sweep(folder: string): Promise<void> {
  for (const name of new Set(readdirSync(folder).map((file) => file.replace(/\.lock$/, '')))) {
    const path = `${folder}/${name}`;
    // A recent socket may belong to an owner that is still starting.
    if (Date.now() - (statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Infinity) < 60_000) continue;
    const unlock = lock(path);
    if (unlock !== undefined) await clear(path).finally(unlock);
  }
}

async function listenLocked(server: Server, path: string, unlock: () => void): Promise<HeldName> {
  try {
    await clear(path);
    await listenAt(server, path);
  } catch (error) {
    unlock();
    throw error;
  }
  let isHeld = true;
  return {
    close() {
      if (!isHeld) return;
      isHeld = false;
      server.close(); // Removes the socket at once.
      unlock();
    },
  };
}

let swept: Promise<void> | undefined;

/** Local sockets on macOS: files in a private directory, each beside a file that its owner has locked. */
export const sockets: Sockets = {
  pathOf: (name) => `${directory()}/${digestOf(name)}`,
  async listen(server, name) {
    await (swept ??= sweep(directory()).catch(() => undefined));
    const path = sockets.pathOf(name);
    for (let look = 0; look < looks.most; look += 1) {
      const unlock = lock(path);
      if (unlock !== undefined) return listenLocked(server, path, unlock);
      if (!(await isSilent(path))) break;
      await new Promise((resolve) => setTimeout(resolve, looks.pause));
    }
    throw Object.assign(new Error(`listen EADDRINUSE: address already in use ${path}`), { code: 'EADDRINUSE' });
  },
};
