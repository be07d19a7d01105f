// Starts real servers such as Redis or PostgreSQL for tests, on free ports, and freezes, kills and restarts them.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { chownSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { connect, createServer, type ListenOptions, type Server } from 'node:net';

/** A real server on loopback, which ends with this process at the latest. */
export interface TestServer {
  readonly url: string;
  readonly port: number;
  /** Stops it in the middle of its work, and lets it continue. */
  freeze(): Promise<void>;
  thaw(): void;
  /** Ends it. Default: SIGKILL. */
  kill(signal?: 'SIGKILL' | 'SIGTERM'): Promise<void>;
  /** Starts it again with the data on its disk. */
  revive(): Promise<void>;
  stop(): Promise<void>;
}

interface Command {
  readonly command: string;
  readonly args: readonly (number | string)[];
  readonly env?: Readonly<Record<string, string>>;
  /** Removed at the end. */
  readonly dir: string;
  readonly port: number;
  readonly scheme: string;
  /** For a program that refuses to run as root. It starts in `dir`. */
  readonly user?: { readonly uid: number; readonly gid: number } | undefined;
  /** The signal that stops it, if SIGKILL would leave something behind. */
  readonly endedBy?: 'QUIT';
  /** Milliseconds within which it must listen. Default: 20,000. */
  readonly patience?: number;
}

export async function start(given: Command): Promise<TestServer & { pid(): number }> {
  const { dir, port, scheme } = given;
  const launch = async (): Promise<Launched> => {
    const launched = await launchProcess(given);
    await answers(port, given.patience).catch(async (error: unknown) => {
      await launched.end();
      throw error;
    });
    return launched;
  };
  let server = await launch();
  return {
    port,
    url: `${scheme}://127.0.0.1:${port}`,
    pid: () => server.pid,
    async freeze() {
      process.kill(server.pid, 'SIGSTOP');
      await poll(() => stateOf(server.pid) === 'T' || undefined);
    },
    thaw: () => void process.kill(server.pid, 'SIGCONT'),
    async kill(signal = 'SIGKILL') {
      if (signal === 'SIGTERM') {
        process.kill(server.pid, signal);
        await poll(() => ['Z', undefined].includes(stateOf(server.pid)) || undefined);
      }
      await server.end();
    },
    async revive() {
      server = await launch();
    },
    async stop() {
      await server.end();
      // A child with which Redis saves may still create a file. Unlike `rmSync`, each retry of `rm` lists the folder again.
      await rm(dir, { recursive: true, force: true, maxRetries: 10 });
    },
  };
}

/** The state of a process, as the kernel reports it: `T` is stopped, and `Z` has ended. Undefined: there is none. */
export function stateOf(pid: number): string | undefined {
  if (!existsSync('/proc/self/stat'))
    return spawnSync('ps', ['-o', 'state=', '-p', `${pid}`], { encoding: 'utf8' }).stdout.trim()[0];
  try {
    return /\) (\w) /.exec(readFileSync(`/proc/${pid}/stat`, 'utf8'))?.[1];
  } catch {
    return undefined;
  }
}

interface Launched {
  readonly pid: number;
  /** Kills it. May be called twice. */
  end(): Promise<void>;
}

/** Starts a process that ends with this one: a shell beside it waits until a pipe is closed. */
async function launchProcess({ command, args, env, dir, user, endedBy }: Command): Promise<Launched> {
  const end = endedBy === undefined ? 'kill -KILL $!' : `kill -${endedBy} $!; kill -CONT $!`;
  // If no line has come through the pipe, this process has died, and cannot remove the folder.
  const script = `dir=$1; shift; "$@" >/dev/null 2>&1 & echo $!; exec 2>/dev/null; grep -q . && dir=; ${end}; wait $!; [ -z "$dir" ] || rm -rf "$dir"`;
  const shell = spawn('sh', ['-c', script, 'sh', dir, command, ...args.map(String)], {
    stdio: ['pipe', 'pipe', 'inherit'],
    env: { ...process.env, ...env },
    ...(user && { ...user, cwd: dir }),
  });
  shell.stdin.on('error', () => undefined); // The shell has ended already.
  const ended = once(shell, 'exit');
  const [line] = (await once(shell.stdout, 'data')) as [Buffer];
  return {
    pid: Number(line.toString()),
    async end() {
      shell.stdin.end('end\n');
      await ended;
    },
  };
}

/**
 * The range of ports for test servers. Linux assigns ports from 32,768 on, and a Redis cluster also takes the one that
 * is 10,000 higher. Only every second port is given out, for programs that also take the next.
 */
const ports = { first: 11_000, count: 4_500 };

/** A port that no other program is given as long as this process lives, also while its server is away. */
export async function freePort(): Promise<number> {
  for (let tried = 0; tried < ports.count; tried += 1) {
    const port = ports.first + 2 * ((process.pid + tried) % ports.count);
    const probe = (await claim(port)) ? await listening({ port, host: '127.0.0.1' }) : undefined;
    if (probe === undefined) continue;
    await once(probe.close(), 'close');
    return port;
  }
  throw new Error(`None of ${ports.count} ports from ${ports.first} on is free.`);
}

/** Reserves a port among test processes by binding the UDP port of that number. Returns false if it is taken. */
function claim(port: number): Promise<boolean> {
  const socket = createSocket('udp4').bind(port, '127.0.0.1').unref();
  return once(socket, 'listening').then(
    () => true,
    () => (socket.close(), false),
  );
}

/** Undefined: somebody else listens there. */
function listening(options: ListenOptions): Promise<Server | undefined> {
  const server = createServer().listen(options);
  return once(server, 'listening').then(
    () => server,
    () => undefined,
  );
}

async function answers(port: number, timeLimit: number | undefined): Promise<void> {
  await poll(async () => {
    const socket = connect(port, '127.0.0.1');
    try {
      await once(socket, 'connect');
      return true;
    } catch {
      return undefined;
    } finally {
      socket.destroy();
    }
  }, timeLimit);
}

/** Polls until `look` returns something. @throws after `timeLimit` ms */
export async function poll<T>(
  look: () => Promise<T | undefined> | T | undefined,
  timeLimit: number = 20_000,
): Promise<T> {
  const end = Date.now() + timeLimit;
  for (;;) {
    const found = await look();
    if (found !== undefined) return found;
    if (Date.now() > end) throw new Error('The server did not start in time.');
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

/**
 * Finds a program of PostgreSQL, first on the path. Debian keeps them off the path, in a folder for each version, and PgBouncer off the
 * path of ordinary users.
 */
export function postgresProgram(command: string): string {
  const versions = '/usr/lib/postgresql';
  const newest = existsSync(versions) ? Math.max(...readdirSync(versions).map(Number)) : undefined;
  const folders = [...(process.env['PATH'] ?? '').split(':'), `${versions}/${newest}/bin`, '/usr/sbin'];
  return folders.map((folder) => `${folder}/${command}`).find((path) => existsSync(path)) ?? command;
}

/**
 * Under root, gives the folder to the user `postgres` and returns that user, since PostgreSQL refuses to run as root.
 */
export function giveToPostgres(dir: string): Command['user'] {
  if (process.getuid?.() !== 0) return undefined;
  const [uid = 0, gid = 0] = ['-u', '-g'].map((flag) => Number(execFileSync('id', [flag, 'postgres']).toString()));
  chownSync(dir, uid, gid);
  return { uid, gid };
}
