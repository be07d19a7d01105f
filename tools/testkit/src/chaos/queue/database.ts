// Starts a temporary PostgreSQL server that chaos scenarios may kill and restart.
import { orUndefined } from '@muster/base';
import { freePort, giveToPostgres, postgresProgram as find, start, type TestServer } from '@muster/base/testing';
import { execFile, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { childrenOf } from '../process/machine.ts';
import { until } from '../process/wait.ts';

const patience = 120_000;

export function hasPostgres(): boolean {
  const driver = orUndefined(() => createRequire(import.meta.url).resolve('pg'));
  return driver !== undefined && spawnSync(find('postgres'), ['-V']).status === 0;
}

/** A PostgreSQL on loopback that may be killed. */
export class Database {
  readonly #dir: string = mkdtempSync(join(tmpdir(), 'muster-database-'));
  #server: TestServer | undefined;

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
    const [dir, user, port] = [this.#dir, giveToPostgres(this.#dir), await freePort()];
    const layout = ['-D', dir, '-U', 'postgres', '-A', 'trust', '-E', 'UTF8', '--no-locale', '-N'];
    await promisify(execFile)(find('initdb'), layout, { ...user, cwd: dir });
    // By default, parts of its shared memory are files in /dev/shm that outlast a crash.
    const args = ['-D', dir, '-h', '127.0.0.1', '-p', port, '-k', '', '-c', 'dynamic_shared_memory_type=mmap'];
    const command = find('postgres');
    this.#server = await start({ command, args, dir, port, scheme: 'postgres', user, endedBy: 'QUIT', patience });
    await this.#untilReady();
    return `postgres://postgres@127.0.0.1:${port}/postgres`;
  }

  /** Starts it again after a kill. */
  async start(): Promise<void> {
    await this.#server?.kill();
    await this.#server?.revive();
    await this.#untilReady();
  }

  /** Waits for the status in `postmaster.pid`. A new server replaces that of a killed one before it listens. */
  async #untilReady(): Promise<void> {
    await until('PostgreSQL is ready', () => this.#status[7]?.trim() === 'ready', patience);
  }

  async stop(): Promise<void> {
    await this.#server?.kill();
  }

  remove(): void {
    rmSync(this.#dir, { recursive: true, force: true, maxRetries: 3 });
  }
}
