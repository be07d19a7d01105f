/** Reads files with secrets and certificates, which may come through a pipe, as with `--secret <(vault read …)`. */
import { fstatSync, lstatSync, readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { withoutListeners } from './reserve-signal.ts';

const option = /^--(?:secret|role-key|logs|snapshots|spill|tls-(?:ca|cert|key)|runner-(?:cert|key))(?:=(.+))?$/;

/**
 * The text of each pipe, which can be read only once. Only commands cache it: in a service, a path may lead to another
 * pipe later.
 */
let kept: Map<string, string> | undefined;

let input: string | undefined;

/** Turns the cache on, and reads the pipes that a command line names. Call it before listening for signals. */
export function readPipes(argv: readonly string[]): void {
  kept = new Map();
  for (const [at, word] of argv.entries()) {
    const match = option.exec(word);
    const path = match === null ? undefined : (match[1] ?? argv[at + 1]);
    try {
      if (path !== undefined && isPipe(path)) readGiven(path);
    } catch {
      // The command reports that when it needs the file.
    }
  }
}

/** Whether a read may wait, and gives its text only once. That includes terminals. */
export function isPipe(path: string): boolean {
  try {
    const stats = statSync(path);
    return stats.isFIFO() || stats.isCharacterDevice();
  } catch {
    return false;
  }
}

/** All of standard input, also at a second call. */
export function readInput(): string {
  return (input ??= withoutListeners(() => readFileSync(0, 'utf8')));
}

/** Returns the text that this command has read from a pipe. */
export function pipeText(path: string): string | undefined {
  return kept?.get(resolve(path));
}

/** Replaces the paths of pipes with their texts, for another process, which cannot read the pipes of this one. */
export function withPipeTexts<Tls extends Readonly<Record<'ca' | 'cert' | 'key', string>>>(tls: Tls): Tls {
  const { ca, cert, key } = tls;
  return { ...tls, ca: pipeText(ca) ?? ca, cert: pipeText(cert) ?? cert, key: pipeText(key) ?? key };
}

/** Reads a file, or a pipe through the cache. @throws the system's error, or that of `expectPassed` */
export function readGiven(path: string): string {
  expectPassed(path);
  const read = (): string => readFileSync(path, 'utf8');
  if (kept === undefined || !isPipe(path)) return pipeText(path) ?? read();
  const text = pipeText(path) ?? withoutListeners(read);
  kept.set(resolve(path), text);
  return text;
}

export const notPassed = 'no file is open under this number; npx, npm run and sudo pass none on';

/** @throws Error for a path such as `/dev/fd/4` that leads to a pipe of Node itself, which never ends */
export function expectPassed(path: string): void {
  const fd = descriptorIn(path);
  if (fd !== undefined && !wasPassed(fd)) throw new Error(notPassed);
}

/** The descriptor in a path such as `/dev/fd/7`. */
export function descriptorIn(path: string): number | undefined {
  if (path === '/dev/stdin') return 0;
  const digits = /^\/(?:dev|proc\/self)\/fd\/(\d+)$/.exec(path)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/**
 * Whether the parent has opened a descriptor for this process. Node takes the free numbers for its event loop, and for pipes of which it
 * has both ends. Only Linux tells those apart.
 */
export function wasPassed(fd: number): boolean {
  try {
    fstatSync(fd);
  } catch {
    return false;
  }
  const own = linkOf(fd);
  if (own?.target.startsWith('pipe:') !== true) return own?.target.startsWith('anon_inode:') !== true;
  const all = readdirSync('/proc/self/fd').map((name) => linkOf(Number(name)));
  return !all.some((other) => other?.target === own.target && other.writes !== own.writes);
}

/** Whether a descriptor is open for reading only. Always false outside Linux. */
export function isReadOnly(fd: number): boolean {
  return linkOf(fd)?.writes === false;
}

function linkOf(fd: number): { readonly target: string; readonly writes: boolean } | undefined {
  try {
    const path = `/proc/self/fd/${fd}`;
    return { target: readlinkSync(path), writes: (lstatSync(path).mode & 0o200) !== 0 };
  } catch {
    return undefined;
  }
}
