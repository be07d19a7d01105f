import { os } from '@muster/base/os';
import { spawn, spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, statfsSync } from 'node:fs';
import { connect, createServer, type ListenOptions, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** A real server for one test file. */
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

/** Timeout in ms for the first answer of a started server. */
const patience = 20_000;

/** Whether a command is missing. Then the tests that need it are skipped, with a warning that the end of the run repeats. */
export function lacks(command: string, install: string = `apt-get install ${command}`): boolean {
  const isWindows = os.name === 'windows';
  if (!isWindows && spawnSync(command, ['--version']).error === undefined) return false;
  const why = isWindows ? 'is run with sh and signals, which Windows lacks' : `is missing: ${install}`;
  console.warn(`The command ${command} ${why}. Tests that need it are skipped.`);
  return true;
}

export async function startRedis(options: readonly string[] = [], given?: number): Promise<TestServer> {
  const port = given ?? (await freePort());
  const dir = newFolder('redis');
  const own = ['--port', port, '--bind', '127.0.0.1', '--dir', dir, '--save', '', '--appendonly', 'no', ...options];
  return start({ command: 'redis-server', args: own, dir, port, scheme: 'redis' });
}

/** Brokers for events. Redis writes each command to its disk before it answers; JetStream does so anyway. */
export const startBroker: Readonly<Record<'nats-server' | 'redis-server', () => Promise<TestServer>>> = {
  'redis-server': () => startRedis(['--appendonly', 'yes', '--appendfsync', 'always']),
  'nats-server': startNats,
};

export async function startNats(at?: number): Promise<TestServer> {
  const [port, dir] = [at ?? (await freePort()), newFolder('nats')];
  const args = ['--addr', '127.0.0.1', '--port', port, '--jetstream', '--store_dir', dir];
  return start({ command: 'nats-server', args, dir, port, scheme: 'nats' });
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
  /** What ends it, if SIGKILL would leave something behind. */
  readonly endedBy?: 'QUIT';
}

export async function start(given: Command): Promise<TestServer & { pid(): number }> {
  const { dir, port, scheme } = given;
  const launch = async (): Promise<Launched> => {
    const launched = await launchProcess(given);
    await answers(port);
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
      rmSync(dir, { recursive: true, force: true, maxRetries: 10 });
    },
  };
}

/** The state of a process, as the kernel reports it: `T` is stopped, and `Z` has ended. Undefined: there is none. */
export function stateOf(pid: number): string | undefined {
  if (os.name !== 'linux')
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
  const script = `"$@" >/dev/null 2>&1 & echo $!; exec 2>/dev/null; cat >/dev/null; ${end}; wait $! 2>/dev/null`;
  const shell = spawn('sh', ['-c', script, 'sh', command, ...args.map(String)], {
    stdio: ['pipe', 'pipe', 'inherit'],
    env: { ...process.env, ...env },
    ...(user && { ...user, cwd: dir }),
  });
  const ended = once(shell, 'exit');
  const [line] = (await once(shell.stdout, 'data')) as [Buffer];
  return {
    pid: Number(line.toString()),
    async end() {
      shell.stdin?.end();
      await ended;
    },
  };
}

/** Creates a folder in memory if there is room, because syncing to a disk would take most of a test's time. */
export function newFolder(name: string): string {
  return mkdtempSync(join(hasRoom('/dev/shm') ? '/dev/shm' : tmpdir(), `${name}-`));
}

/** Containers often have only 64 MiB there. */
function hasRoom(path: string): boolean {
  if (!existsSync(path)) return false;
  const { bavail, bsize } = statfsSync(path);
  return bavail * bsize > 2 ** 31;
}

/**
 * Linux picks ports for others from 32,768 on, and a Redis cluster also takes the one that is 10,000 higher. Only every second one is
 * given out, for programs that also take the next.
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

/** Other processes of tests see that a port is taken by the UDP port with its number. Returns false if one of them was first. */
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

async function answers(port: number): Promise<void> {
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
  });
}

/** Polls until `look` returns something. @throws after 20 s */
export async function poll<T>(look: () => Promise<T | undefined> | T | undefined): Promise<T> {
  const end = Date.now() + patience;
  for (;;) {
    const found = await look();
    if (found !== undefined) return found;
    if (Date.now() > end) throw new Error('The server did not start in time.');
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

/** Number of connections to these servers that keep this process alive. Other test files in the process have connections too. */
export function openSockets(...servers: readonly Pick<TestServer, 'port'>[]): number {
  const handles = (
    process as unknown as { _getActiveHandles(): { readonly remotePort?: number }[] }
  )._getActiveHandles();
  return handles.filter(({ remotePort }) => servers.some(({ port }) => port === remotePort)).length;
}
