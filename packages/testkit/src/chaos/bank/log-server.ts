import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { connect, createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { until } from '../process/wait.ts';

export function hasLmdb(): boolean {
  try {
    return createRequire(import.meta.url).resolve('lmdb') !== '';
  } catch {
    return false;
  }
}

export function hasLogServer(kind: 'redis' | 'nats'): boolean {
  return spawnSync(`${kind}-server`, ['--version']).error === undefined;
}

/** Ends the server, and removes its directory, when the pipe from this process closes. */
const keeper = 'dir=$1; shift; "$@" >/dev/null 2>&1 & cat >/dev/null; kill -KILL $!; wait; rm -rf "$dir"';

/** Starts a server for logs on loopback. `file` is for `--logs`. */
export async function startLogServer(kind: 'redis' | 'nats'): Promise<{ file: string; stop(): Promise<void> }> {
  const dir = mkdtempSync(join(tmpdir(), 'muster-logs-'));
  const port = await freePort();
  const args =
    kind === 'redis'
      ? ['--bind', '127.0.0.1', '--dir', dir, '--appendonly', 'yes', '--appendfsync', 'always']
      : ['--addr', '127.0.0.1', '--jetstream', '--store_dir', dir];
  const words = ['-c', keeper, 'sh', dir, `${kind}-server`, '--port', String(port), ...args];
  const shell = spawn('sh', words, { stdio: ['pipe', 'ignore', 'ignore'] });
  const ended = once(shell, 'exit');
  const stop = async (): Promise<void> => {
    shell.stdin.end();
    await ended;
  };
  await until(`${kind}-server listens`, () => listens(port), 60_000).catch(async (error: unknown) => {
    await stop();
    throw error;
  });
  const [file, url] = [join(dir, 'logs.json'), `${kind}://127.0.0.1:${port}`];
  writeFileSync(file, JSON.stringify(kind === 'redis' ? { kind, url } : { kind, servers: [url] }), { mode: 0o600 });
  return { file, stop };
}

export async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}

function listens(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  return once(socket, 'connect').then(
    () => (socket.destroy(), true),
    () => false,
  );
}
