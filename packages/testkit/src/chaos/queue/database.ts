import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process';
import { chownSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePort } from '../bank/log-server.ts';
import { Child } from '../process/child.ts';
import { childrenOf } from '../process/machine.ts';
import { until } from '../process/wait.ts';

/** Debian keeps the programs off the path, in a folder for each version. */
function find(command: string): string {
  const versions = '/usr/lib/postgresql';
  const path = existsSync(versions) && `${versions}/${Math.max(...readdirSync(versions).map(Number))}/bin/${command}`;
  return path !== false && existsSync(path) ? path : command;
}

export function hasPostgres(): boolean {
  try {
    return createRequire(import.meta.url).resolve('pg') !== '' && spawnSync(find('postgres'), ['-V']).status === 0;
  } catch {
    return false;
  }
}

/** Ends the server when the pipe from this process closes. */
const keeper = '"$@" >/dev/null 2>&1 & cat >/dev/null; kill -CONT $!; kill -QUIT $!; wait';

/** A PostgreSQL on loopback that may be killed. */
export class Database {
  readonly #dir: string = mkdtempSync(join(tmpdir(), 'muster-database-'));
  #port = 0;
  #user: { readonly uid: number; readonly gid: number } | undefined;
  #end: (() => Promise<unknown>) | undefined;

  /** Its first process, and one for each connection. */
  get pids(): number[] {
    const first = Number(this.#status[0]);
    return [first, ...childrenOf(first).map(({ pid }) => pid)];
  }

  get #status(): string[] {
    const file = join(this.#dir, 'postmaster.pid');
    return existsSync(file) ? readFileSync(file, 'utf8').split('\n') : [];
  }

  /** Resolves with its address. */
  async create(): Promise<string> {
    // It refuses to run as root.
    if (process.getuid?.() === 0) {
      const [uid = 0, gid = 0] = ['-u', '-g'].map((flag) => Number(execFileSync('id', [flag, 'postgres']).toString()));
      chownSync(this.#dir, uid, gid);
      this.#user = { uid, gid };
    }
    const args = ['-D', this.#dir, '-U', 'postgres', '-A', 'trust', '-E', 'UTF8', '--no-locale', '-N'];
    await promisify(execFile)(find('initdb'), args, { ...this.#user, cwd: this.#dir });
    this.#port = await freePort();
    await this.start();
    return `postgres://postgres@127.0.0.1:${this.#port}/postgres`;
  }

  /** Also after a kill. */
  async start(): Promise<void> {
    await this.#end?.();
    const [before] = this.#status;
    // By default, parts of its shared memory are files in /dev/shm that outlast a crash.
    const settings = ['-h', '127.0.0.1', '-p', String(this.#port), '-k', '', '-c', 'dynamic_shared_memory_type=mmap'];
    const words = ['-c', keeper, 'sh', find('postgres'), '-D', this.#dir, ...settings];
    const shell = spawn('sh', words, { ...this.#user, cwd: this.#dir, stdio: ['pipe', 'ignore', 'ignore'] });
    const { ended } = new Child(shell);
    this.#end = () => (shell.stdin.end(), ended);
    const isReady = ([pid, ...rest]: string[]): boolean => pid !== before && rest[6]?.trim() === 'ready';
    await until('PostgreSQL is ready', () => isReady(this.#status), 120_000);
  }

  async stop(): Promise<void> {
    await this.#end?.();
  }

  remove(): void {
    rmSync(this.#dir, { recursive: true, force: true, maxRetries: 3 });
  }
}
