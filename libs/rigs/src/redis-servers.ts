import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { join } from 'node:path';
import { createClient } from '@redis/client';
import { onTestFinished } from 'vitest';
import { freePort, newFolder, poll, start, type TestServer } from './servers.ts';

/** Runs one command over a connection of its own. */
export async function command<T = string>(
  { url }: { readonly url: string },
  ...args: readonly (number | string)[]
): Promise<T> {
  const client = createClient({ url, socket: { reconnectStrategy: false } }).on('error', () => {});
  await client.connect();
  return (client.sendCommand(args.map(String)) as Promise<T>).finally(() => client.destroy());
}

/** Polls until the answer to a command matches. */
export async function untilSays(server: TestServer, pattern: RegExp, ...args: readonly string[]): Promise<void> {
  await poll(async () => pattern.test(JSON.stringify(await command(server, ...args).catch(() => ''))) || undefined);
}

/** Polls until the replicas have a new write. One that is online may get none for another second. */
export async function untilCopied(primary: TestServer, replicas: readonly TestServer[]): Promise<void> {
  await command(primary, 'SET', 'copied', 'yes');
  for (const replica of replicas) await untilSays(replica, /yes/, 'GET', 'copied');
}

/** The permissions that the reference lists in these rows, for a prefix. */
export function documented(rows: readonly string[], prefix = 'muster:'): string[] {
  const page = readFileSync(new URL('../../../docs/reference/redis.md', import.meta.url), 'utf8');
  const table = page.slice(page.indexOf('## Permissions')).replaceAll('\\|', '|').replaceAll('muster:', prefix);
  return rows.flatMap((row) =>
    /^\W/.test(row) ? [row] : (new RegExp(`^\\| \`${row}\`.*? \\| \`(.*)\``, 'm').exec(table)?.[1]?.split(' ') ?? []),
  );
}

/** Creates a user with exactly the documented permissions, or any others. Returns an address with its login. */
export async function userFor(server: TestServer, rows: readonly string[], prefix?: string): Promise<string> {
  const name = rows[0]?.replaceAll(/\W/g, '') ?? '';
  await command(server, 'ACL', 'SETUSER', name, 'reset', 'resetchannels', 'on', '>s3cret', ...documented(rows, prefix));
  return server.url.replace('//', `//${name}:s3cret@`);
}

/** Starts servers of one program, which end with the test. */
export class RedisLab {
  readonly #program: string;

  constructor(program: string) {
    this.#program = program;
  }

  /** It has each write in its file before it answers, unless the settings say otherwise. */
  server(...settings: readonly string[]): Promise<TestServer> {
    const usual = ['save ""', 'appendonly yes', 'appendfsync always', 'repl-diskless-sync-delay 0'];
    return this.#start([...usual, ...settings], []);
  }

  /** The primary, and then its replicas, which are up to date. */
  async replicated(replicas: number, ...settings: readonly string[]): Promise<[TestServer, ...TestServer[]]> {
    const primary = await this.server(...settings);
    const of = `replicaof 127.0.0.1 ${primary.port}`;
    const others = await Promise.all(Array.from({ length: replicas }, () => this.server(of, ...settings)));
    await untilSays(primary, new RegExp(`(state=online.*){${replicas}}`), 'INFO', 'replication');
    await untilCopied(primary, others);
    return [primary, ...others];
  }

  /** One sentinel, which knows the primary as `main`, and has met its replicas. */
  async sentinel(primary: TestServer, replicas: number): Promise<TestServer> {
    const settings = [
      `monitor main 127.0.0.1 ${primary.port} 1`,
      'down-after-milliseconds main 1500',
      'failover-timeout main 4000',
    ];
    const sentinel = await this.#start(
      settings.map((line) => `sentinel ${line}`),
      ['--sentinel'],
    );
    await untilSays(sentinel, new RegExp(`("master-link-status":"ok".*){${replicas}}`), 'SENTINEL', 'REPLICAS', 'main');
    return sentinel;
  }

  /** Two primaries with half of the slots each, and then so many replicas of the first. */
  async cluster(replicas = 0): Promise<[TestServer, TestServer, ...TestServer[]]> {
    const member = (): Promise<TestServer> => this.server('cluster-enabled yes');
    const [a, b, ...others] = await Promise.all([member(), member(), ...Array.from({ length: replicas }, member)]);
    // Redis 6.2 has no ADDSLOTSRANGE.
    for (const [half, server] of [a, b].entries())
      await command(server, 'CLUSTER', 'ADDSLOTS', ...Array.from({ length: 8_192 }, (_, n) => half * 8_192 + n));
    for (const server of [b, ...others]) await command(server, 'CLUSTER', 'MEET', '127.0.0.1', a.port);
    for (const server of [a, b, ...others]) await untilSays(server, /cluster_state:ok/, 'CLUSTER', 'INFO');
    for (const server of others) await command(server, 'CLUSTER', 'REPLICATE', await command(a, 'CLUSTER', 'MYID'));
    await untilSays(a, new RegExp(`(state=online.*){${replicas}}`), 'INFO', 'replication');
    await untilSays(b, new RegExp(`(slave .*){${replicas}}`), 'CLUSTER', 'NODES');
    return [a, b, ...others];
  }

  async #start(settings: readonly string[], flags: readonly string[]): Promise<TestServer> {
    const [port, dir] = [await freePort(), newFolder('redis')];
    const file = join(dir, 'redis.conf');
    writeFileSync(file, [`port ${port}`, 'bind 127.0.0.1', `dir ${dir}`, ...settings, ''].join('\n'));
    const server = await start({ command: this.#program, args: [file, ...flags], dir, port, scheme: 'redis' });
    onTestFinished(() => server.stop());
    await untilSays(server, /PONG/, 'PING');
    return server;
  }
}

/** An address that can be made to lead to another server, like a name in DNS. */
export interface Address {
  readonly url: string;
  readonly port: number;
  /** For new connections only. */
  leadTo(server: TestServer): void;
  /** The present connections stay open, and never carry anything again. */
  silence(): void;
  /** Ends the silent connections. */
  cut(): void;
}

/** `delay`: milliseconds that bytes take in each direction. */
export async function addressOf(first: TestServer, delay = 0): Promise<Address> {
  let target = first;
  const sockets: Socket[] = [];
  const silent = new Set<Socket>();
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ port: target.port, host: '127.0.0.1', noDelay: true });
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.push(from.on('error', () => {}).on('close', () => silent.has(from) || to.destroy()));
      const pass = (bytes: Buffer): unknown => silent.has(from) || to.write(bytes);
      from.on('data', delay > 0 ? (bytes: Buffer) => void setTimeout(pass, delay, bytes) : pass);
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  const { port } = server.address() as AddressInfo;
  return {
    port,
    url: `redis://127.0.0.1:${port}`,
    cut: () => silent.forEach((socket) => socket.destroy()),
    leadTo: (next) => void (target = next),
    silence: () => sockets.forEach((socket) => silent.add(socket)),
  };
}
