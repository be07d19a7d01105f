import { os } from '@muster/base/os';
import { freePort, start, type TestServer } from '@muster/base/testing';
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export { freePort, poll, start, stateOf, type TestServer } from '@muster/base/testing';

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
  const saving = ['--appendonly', 'yes', '--appendfsync', 'always'];
  const own = ['--port', port, '--bind', '127.0.0.1', '--dir', dir, '--save', '', ...saving, ...options];
  return start({ command: 'redis-server', args: own, dir, port, scheme: 'redis' });
}

/** Brokers for events. Redis writes each command to its disk before it answers; JetStream does so anyway. */
export const startBroker: Readonly<Record<'nats-server' | 'redis-server', () => Promise<TestServer>>> = {
  'redis-server': startRedis,
  'nats-server': startNats,
};

export async function startNats(at?: number): Promise<TestServer> {
  const [port, dir] = [at ?? (await freePort()), newFolder('nats')];
  const args = ['--addr', '127.0.0.1', '--port', port, '--jetstream', '--store_dir', dir];
  return start({ command: 'nats-server', args, dir, port, scheme: 'nats' });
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

/** Number of connections to these servers that keep this process alive. Other test files in the process have connections too. */
export function openSockets(...servers: readonly Pick<TestServer, 'port'>[]): number {
  const handles = (
    process as unknown as { _getActiveHandles(): { readonly remotePort?: number }[] }
  )._getActiveHandles();
  return handles.filter(({ remotePort }) => servers.some(({ port }) => port === remotePort)).length;
}
