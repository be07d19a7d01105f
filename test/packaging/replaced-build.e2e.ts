import type { Cluster } from 'muster';
import { childrenOf, isAlive } from '@muster/testkit/chaos';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
// @ts-expect-error -- plain JavaScript
import { copyPackage } from '../../scripts/build/manifest.mjs';
import { Lab } from '../harness/lab.ts';
import { root } from '../harness/pages.ts';
import type { Build } from '../harness/released-build.ts';
import { lastRelease, releasedBuild, lacksRelease } from '../harness/released-build.ts';
import { until } from '../harness/wait.ts';

const isMissing = lacksRelease(lastRelease);
const modules = join(root, 'node_modules');

/** A folder into which builds are installed, as npm does it. */
class Folder {
  readonly path: string;
  readonly #modules: string;

  constructor(path: string) {
    this.path = path;
    this.#modules = join(path, 'node_modules');
  }

  /** The command of the nodes that are started from there, while it has this build. */
  get command(): string {
    return join(this.#modules, 'muster/lib/muster/node/bin/muster-worker.js');
  }

  remove(): void {
    rmSync(this.#modules, { recursive: true, force: true });
  }

  putOwn(): void {
    this.#empty();
    copyPackage(join(this.#modules, 'muster'));
  }

  /** A released build is a workspace of several packages. */
  putReleased({ muster }: Build): void {
    this.#empty();
    const packages = resolve(muster, '../../..');
    for (const name of readdirSync(packages).filter((one) => existsSync(join(packages, one, 'dist'))))
      for (const part of ['package.json', 'dist'])
        cpSync(join(packages, name, part), join(this.#modules, name === 'muster' ? name : `@muster/${name}`, part), {
          recursive: true,
          filter: (path) => !/\.(d\.ts|map)$/.test(path),
        });
  }

  /** Leaves only the libraries. */
  #empty(): void {
    this.remove();
    mkdirSync(this.#modules, { recursive: true });
    for (const name of readdirSync(modules))
      if (!/^(\..*|muster|@muster)$/.test(name)) symlinkSync(join(modules, name), join(this.#modules, name));
  }
}

/** Kills what processes have started of ours: executors, reapers and guardians. Resolves when there are others. */
async function killOwn(...pids: readonly number[]): Promise<void> {
  const own = (): number[] =>
    pids.flatMap((of) => childrenOf(of).flatMap(({ pid, command }) => (command.includes('/main.js') ? [pid] : [])));
  const before = own();
  for (const pid of before) process.kill(pid, 'SIGKILL');
  // A node has a reaper and an executor at the least, a service its guardian.
  await until('others have come', () => !before.some(isAlive) && own().length > pids.length);
}

/** Jobs that share a store with their executor, through a package that is installed beside them. */
const jobs = `
  import { registerSerializer } from 'muster/store';
  class Point { constructor(x) { this.x = x; } }
  registerSerializer('point', {
    accepts: (value) => value instanceof Point,
    encode: ({ x }) => Buffer.from([x]),
    decode: ([x]) => new Point(x),
  });
  export const point = async (x, ctx) => (await (await ctx.store.put(new Point(x))).get()).x;
`;

const service = `
  import { connect } from 'muster';
  const [secret, address] = process.argv.slice(2);
  const cluster = await connect({ nodes: [address], secret, minNodes: 1, constants: { connect: 30_000 } });
  const ask = (x) => cluster.call('point', x).catch((error) => (error.retryable ? ask(x) : String(error)));
  process.on('message', async (x) => process.send(await ask(x)));
  process.send('up');
`;

/** Calls, one after the other, until it is told to stop; what has failed. */
function load(cluster: Cluster): () => Promise<unknown[]> {
  const over = new AbortController();
  const failed: unknown[] = [];
  const work = async (): Promise<void> => {
    for (let x = 0; !over.signal.aborted; x = (x + 1) % 200)
      await cluster.call('point', x).then(
        (answer) => answer === x || failed.push(answer),
        // What runs in an executor that is killed is lost, and its error says that it may be asked again.
        (error: { readonly retryable?: boolean }) => error.retryable === true || failed.push(error),
      );
  };
  const works = [work(), work()];
  return async () => {
    over.abort();
    await Promise.all(works);
    return failed;
  };
}

describe.skipIf(isMissing)('While a node works', () => {
  const lab = new Lab({ spares: 1, timeouts: 'real' });
  let old: Build;
  beforeAll(async () => {
    old = await releasedBuild();
  });
  afterAll(() => lab.close());

  async function start(id: string) {
    const folder = new Folder(join(lab.dir, id));
    folder.putOwn();
    writeFileSync(join(folder.path, 'jobs.mjs'), jobs);
    writeFileSync(join(folder.path, 'service.mjs'), service);
    const env = { ...lab.env, NODE_DEBUG: 'muster' };
    const node = await lab.node(id, { command: folder.command, jobs: join(folder.path, 'jobs.mjs'), env });
    return { folder, node, pid: node.pid, address: node.address };
  }

  it('its build can be removed and replaced by an older one: executors, reapers and guardians start as before', async () => {
    const { folder, node, pid, address } = await start('a');
    const child = fork(join(folder.path, 'service.mjs'), [lab.secret, address], { env: lab.env, execArgv: [] });
    await once(child, 'message');
    await until('the node has read its build', () => node.errors.includes('The node keeps its build.'));
    const stop = load(await lab.cluster([address]));
    for (const [x, replace] of [() => folder.remove(), () => folder.putReleased(old)].entries()) {
      replace();
      await killOwn(pid, child.pid ?? 0);
      child.send(x);
      const [answer] = (await once(child, 'message')) as unknown[];
      expect(answer).toBe(x);
    }
    expect(await stop()).toEqual([]);
    child.kill();
  });
});
