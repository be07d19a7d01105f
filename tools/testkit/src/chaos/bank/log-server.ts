// Finds and starts the stores that hold the logs of the bank workload: LMDB, Redis or NATS.
import { orUndefined } from '@muster/base';
import { freePort, start } from '@muster/base/testing';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export function hasLmdb(): boolean {
  return orUndefined(() => createRequire(import.meta.url).resolve('lmdb')) !== undefined;
}

export function hasLogServer(kind: 'redis' | 'nats'): boolean {
  return spawnSync(`${kind}-server`, ['--version']).error === undefined;
}

/** Starts a server for logs on loopback. `file` is for `--logs`. */
export async function startLogServer(kind: 'redis' | 'nats'): Promise<{ file: string; stop(): Promise<void> }> {
  const dir = mkdtempSync(join(tmpdir(), 'muster-logs-'));
  const port = await freePort();
  const args =
    kind === 'redis'
      ? ['--bind', '127.0.0.1', '--dir', dir, '--appendonly', 'yes', '--appendfsync', 'always']
      : ['--addr', '127.0.0.1', '--jetstream', '--store_dir', dir];
  const command = { command: `${kind}-server`, args: ['--port', port, ...args] };
  const { url, stop } = await start({ ...command, dir, port, scheme: kind, patience: 60_000 });
  const file = join(dir, 'logs.json');
  writeFileSync(file, JSON.stringify(kind === 'redis' ? { kind, url } : { kind, servers: [url] }), { mode: 0o600 });
  return { file, stop };
}
