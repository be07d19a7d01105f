// Operates the nodes of the week-long chaos test: starts, drains, rolls and reloads them, and runs `muster` commands.
import { replaceUnflushed } from '@muster/base/files';
import { defaults, type TlsOptions } from '@muster/rexi';
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { orUndefined } from '@muster/base';
import { ChaosError } from '../chaos-error.ts';
import type { ChaosLab } from '../lab/chaos-lab.ts';
import { workerCommand } from '../lab/node-process.ts';

export const jobs: URL = new URL('./jobs.js', import.meta.url);
const sendingJobs = new URL('./sending-jobs.js', import.meta.url);

/** A deployed release: a jobs module, and the `muster-worker` that runs it. */
interface Release {
  readonly jobs: string;
  readonly command: string;
}

/**
 * The nodes of the week-long test, with the actions of their operator. They get no option but their peers, their store and
 * certificates.
 */
export class WeekCluster {
  readonly lab: ChaosLab;
  /** The file from which nodes, the service and commands learn the nodes. */
  readonly listFile: string;
  readonly first: Release;
  readonly second: Release;
  /** What nodes start with from now on. Without `store`, their state is on their own disks. */
  release: Release;
  store: string | undefined;
  listed: readonly string[] = [];
  /** Nodes of an earlier build. Each counts until its successor is ready, since it may have left its logs on its disk. */
  readonly #earlier: Set<string> = new Set();
  #hasTls = false;

  /** `from`: a built checkout of Muster for the first release. */
  constructor(lab: ChaosLab, from: string | undefined) {
    this.lab = lab;
    this.listFile = join(lab.dir, 'nodes');
    this.first = this.release = this.#install(1, from);
    this.second = this.#install(2, undefined);
    this.list([]);
  }

  get hasEarlierBuild(): boolean {
    return this.listed.some((id) => this.#earlier.has(id));
  }

  /**
   * Writes the list of nodes. It bypasses the proxies, which run in the service's process and would delay leases in its
   * pauses.
   */
  list(ids: readonly string[]): void {
    this.listed = ids;
    replaceUnflushed(this.listFile, ids.map((id) => `${this.lab.node(id).address}\n`).join(''), 0o600);
  }

  async start(...ids: readonly string[]): Promise<void> {
    const { lab, store } = this;
    const args = ['--peers', `file:${this.listFile}`];
    if (store !== undefined) args.push('--logs', store);
    if (this.first.command !== this.second.command) args.push('--snapshots', join(lab.dir, 'snapshots'));
    for (const id of ids) lab.launches.set(id, { ...this.release, args: [...args, ...this.#tlsFlags(id)] });
    await Promise.all(ids.map((id) => (lab.nodes.has(id) ? lab.restartAgent(id) : lab.addNode(id))));
    for (const id of ids)
      if (this.release.command === this.second.command) this.#earlier.delete(id);
      else this.#earlier.add(id);
    this.list([...new Set([...this.listed, ...ids])]);
  }

  async drain(id: string): Promise<void> {
    this.lab.drain(id);
    const { code, signal } = await this.lab.node(id).gone(`the draining node ${id}`, 2 * defaults.drain);
    if (code !== 0) throw new ChaosError(`The drain of ${id} has ended with ${signal ?? `exit code ${code}`}.`);
  }

  /** Like Kubernetes, it stops the next node as soon as the one before is ready. */
  async roll(release: Release = this.release): Promise<void> {
    this.release = release;
    for (const id of this.listed) {
      await this.drain(id);
      await this.start(id);
    }
  }

  /** Writes the description of a store, and returns its path. */
  describe(url: string, schema = 'muster'): string {
    const file = join(this.lab.dir, `${schema}.json`);
    writeFileSync(file, JSON.stringify({ kind: 'postgres', url, schema }), { mode: 0o600 });
    return file;
  }

  async useTls(): Promise<void> {
    writeFileSync(join(this.lab.dir, 'trusted.pem'), await this.certify('certs'));
    this.#hasTls = true;
  }

  /** Makes everybody's certificates in a folder of the lab, and returns that of their new authority. */
  async certify(folder: string): Promise<string> {
    const nodes = ['n1', 'n2', 'n3'].flatMap((id) => [`--node=${id}=127.0.0.1`, `--coordinator=${id}`]);
    const others = ['coordinator', 'operator', 'observer'].map((role) => `--${role}=coordinator`);
    await this.#run('certs', join(this.lab.dir, folder), ...nodes, ...others);
    return readFileSync(join(this.lab.dir, folder, 'ca.pem'), 'utf8');
  }

  tlsOf(id: string): { tls?: Omit<TlsOptions, 'pins'> } {
    const [ca, own] = [join(this.lab.dir, 'trusted.pem'), join(this.lab.dir, 'certs', id)];
    return this.#hasTls ? { tls: { ca, cert: `${own}.pem`, key: `${own}.key` } } : {};
  }

  #tlsFlags(id: string): string[] {
    return Object.entries(this.tlsOf(id).tls ?? {}).flatMap(([name, file]) => [`--tls-${name}`, file]);
  }

  /** Replaces a file that all nodes read, and reloads them. */
  async reloadWith(file: string, text: string, ...flags: readonly string[]): Promise<void> {
    replaceUnflushed(file, text, 0o600);
    await this.muster('reload', '--all', ...flags);
  }

  /** Runs a command, on the nodes unless the words name a store. */
  muster(...words: readonly string[]): Promise<void> {
    const nodes = [
      `--nodes=file:${this.listFile}`,
      `--secret=${this.lab.secretFile}`,
      ...this.#tlsFlags('coordinator'),
    ];
    return this.#run(...words, ...(words.includes('--logs') ? [] : nodes));
  }

  async #run(...words: readonly string[]): Promise<void> {
    const command = createRequire(import.meta.url).resolve('muster/muster');
    this.lab.timeline.note('lab', 'note', `muster ${words.join(' ')}`);
    await promisify(execFile)(process.execPath, [command, ...words], { env: this.lab.env, timeout: 120_000 });
  }

  #install(number: number, from: string | undefined): Release {
    const dir = join(this.lab.dir, `release-${number}`);
    const file = join(dir, 'jobs.mjs');
    mkdirSync(dir);
    const testkit = from && entryIn(from, '@muster/testkit/chaos');
    const modules = testkit ? [new URL('week/jobs.js', pathToFileURL(testkit))] : [jobs, sendingJobs];
    const lines = modules.map(
      (module) => `export * from ${JSON.stringify(module)};
`,
    );
    writeFileSync(
      file,
      `${lines.join('')}export async function onlyIn${number}() {}
`,
    );
    return { jobs: file, command: (from && entryIn(from, 'muster/muster-worker')) || workerCommand() };
  }
}

/** Where a built checkout of Muster has one of its entries. Undefined: it is none. */
export function entryIn(checkout: string, id: string): string | undefined {
  return orUndefined(() => createRequire(resolve(checkout, 'test/package.json')).resolve(id));
}
