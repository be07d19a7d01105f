import { connect, type Cluster } from 'muster';
import { type ConnectOptions } from '@muster/coordinator';
import { sql, startPostgres } from '@muster/rigs/postgres';
import { freePort, start, startRedis, type TestServer } from '@muster/rigs/servers';
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { muster } from '../command.ts';
import { Lab, type NodeOptions } from '../lab.ts';
import { root } from '../root.ts';
import { until } from '../wait.ts';

/** Stored page tokens and role keys were made with it. */
const secret = 'the secret of the data, which is no secret';

/** Says what was found in stored data, under the name that it has in the release's list. */
export type Note = (what: string, found: unknown) => void;

/** Opens one part of what a release has stored, and continues it. */
export type Reader = (scene: Scene, note: Note) => Promise<void>;

export const under =
  (group: string, note: Note): Note =>
  (what, found) =>
    note(`${group}: ${what}`, found);

export const jobsFile = (name: string): string => join(root, 'test/released/jobs', `${name}.mjs`);

export async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}

/** A copy of one part of what a release has stored, and the nodes and servers that run on it. */
export class Scene {
  readonly lab: Lab = new Lab({ spares: 0, secret });
  readonly #part: string;
  readonly #servers: TestServer[] = [];

  constructor(release: string, part: string) {
    this.#part = part;
    execFileSync('tar', ['-xzf', join(root, 'test/released/stored', `${release}.tar.gz`), '-C', this.lab.dir]);
  }

  /** What the release itself has found in this part, by name. */
  get expected(): Record<string, string> {
    return this.json(`../${this.#part}.json`);
  }

  path(...names: readonly string[]): string {
    return join(this.lab.dir, this.#part, ...names);
  }

  has(name: string): boolean {
    return existsSync(this.path(name));
  }

  json<T>(name: string): T {
    return JSON.parse(readFileSync(this.path(name), 'utf8')) as T;
  }

  /** Writes options for a flag such as `--logs`, and returns the file. */
  config(options: object): string {
    const file = this.path(`${crypto.randomUUID()}.json`);
    writeFileSync(file, JSON.stringify(options), { mode: 0o600 });
    return file;
  }

  /** Returns the URL of a server on this folder, which may be a new one. */
  async redis(folder = 'redis'): Promise<string> {
    mkdirSync(this.path(folder), { recursive: true });
    const { url, port } = this.#own(await startRedis(['--dir', this.path(folder), '--appendonly', 'no']));
    // Logs need this setting. With it at its start, Redis would not load the dump.
    await until('Redis persists', () => {
      const words = ['-p', String(port), 'config', 'set', 'appendonly', 'yes'];
      return spawnSync('redis-cli', words).stdout.includes('OK');
    });
    return url;
  }

  async nats(): Promise<string> {
    const port = await freePort();
    const dir = this.path('nats');
    const args = ['--addr', '127.0.0.1', '--port', port, '--jetstream', '--store_dir', dir];
    return this.#own(await start({ command: 'nats-server', args, dir, port, scheme: 'nats' })).url;
  }

  async postgres(dump?: string): Promise<string> {
    const server = this.#own(await startPostgres());
    if (dump !== undefined) await sql(server, readFileSync(this.path(dump), 'utf8'));
    return server.url;
  }

  /** Runs `muster actors import`. */
  async import(file: string, logs: string, ...kinds: readonly string[]): Promise<void> {
    const { ending, errors } = await muster('actors', 'import', this.path(file), ...kinds, '--logs', logs);
    if (ending?.code !== 0) throw new Error(errors);
  }

  /** Starts nodes, by their ids, on their stored directories in `folder`. They end after `use`. */
  async withNodes(
    ids: readonly string[],
    { folder = 'nodes', env, ...options }: NodeOptions & { readonly folder?: string },
    use: (addresses: string[]) => Promise<void>,
  ): Promise<void> {
    const common = { jobs: jobsFile(this.#part), env: { ...this.lab.env, ...env }, ...options };
    const nodes = await Promise.all(ids.map((id) => this.lab.node(id, { ...common, dataDir: this.path(folder, id) })));
    await use(nodes.map(({ address }) => address));
    // Together, so that none hands its actors to another.
    for (const node of nodes) node.signal('SIGTERM');
    await Promise.all(nodes.map(({ ended }) => ended));
  }

  /** The same with one service. */
  withCluster(
    ids: readonly string[],
    options: NodeOptions & { readonly folder?: string },
    use: (cluster: Cluster) => Promise<void>,
  ): Promise<void> {
    return this.withNodes(ids, options, (addresses) => this.withService(addresses, {}, use));
  }

  async withService<T>(
    addresses: readonly string[],
    options: Partial<ConnectOptions>,
    use: (cluster: Cluster) => Promise<T>,
  ): Promise<T> {
    await using cluster = await connect(this.lab.options(addresses, options));
    return await use(cluster);
  }

  async close(): Promise<void> {
    for (const node of this.lab.workers) if (node.ending === undefined) node.signal('SIGKILL');
    await Promise.all(this.#servers.map((server) => server.stop()));
    await this.lab.close();
  }

  #own(server: TestServer): TestServer {
    this.#servers.push(server);
    return server;
  }
}
