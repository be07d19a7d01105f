/** Secrets and certificates, which may come through a pipe, as with `--secret <(vault read …)`. */
import { fstatSync, lstatSync, readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { resolve } from 'node:path';

const option = /^--(?:secret|role-key|logs|snapshots|tls-(?:ca|cert|key)|runner-(?:cert|key))(?:=(.+))?$/;

/** The text of each pipe in the command line, since it comes only once. */
const kept = new Map<string, string>();

/** Reads the pipes of a command line. Call it before listening for signals: a process that waits here runs no listener. */
export function readPipes(argv: readonly string[]): void {
  for (const [at, word] of argv.entries()) {
    const match = option.exec(word);
    if (match === null) continue;
    const path = match[1] ?? argv[at + 1] ?? '';
    try {
      const stats = statSync(path);
      if (stats.isFIFO() || stats.isCharacterDevice()) kept.set(resolve(path), readGiven(path));
    } catch {
      // The command reports that when it needs the file.
    }
  }
}

/** What `readPipes` has read from a path. */
export function pipeText(path: string): string | undefined {
  return kept.get(resolve(path));
}

/** Certificates for another process, which cannot read the pipes of this one. */
export function withPipeTexts<Tls extends Readonly<Record<'ca' | 'cert' | 'key', string>>>(tls: Tls): Tls {
  const { ca, cert, key } = tls;
  return { ...tls, ca: pipeText(ca) ?? ca, cert: pipeText(cert) ?? cert, key: pipeText(key) ?? key };
}

/** @throws the system's error, or that of `expectPassed` */
export function readGiven(path: string): string {
  expectPassed(path);
  return pipeText(path) ?? readFileSync(path, 'utf8');
}

export const notPassed = 'no file is open under this number; npx, npm run and sudo pass none on';

/** @throws Error for a path such as `/dev/fd/4` that leads to a pipe of Node itself, which never ends */
export function expectPassed(path: string): void {
  const fd = descriptorIn(path);
  if (fd !== undefined && !wasPassed(fd)) throw new Error(notPassed);
}

/** The descriptor in a path such as `/dev/fd/7`. */
export function descriptorIn(path: string): number | undefined {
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

/** Only Linux tells that. */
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
