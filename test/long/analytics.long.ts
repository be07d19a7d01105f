import type { Cluster } from 'muster';
import { Child } from '@muster/testkit/chaos';
import { rebalance, ring } from 'muster';
import { query, sql } from 'muster/sql';
import { execFile, spawn } from 'node:child_process';
import { cpSync, readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { installMuster } from '../harness/installed.ts';
import { Lab, withoutSpares } from '../harness/lab.ts';
import { forRegistry } from '../harness/registry.ts';
import { root } from '../harness/root.ts';
import { until, within } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

type Rows = Record<string, unknown>[];

interface Example {
  readonly load: (cluster: Cluster, folder: string, nodes: readonly string[]) => Promise<void>;
  readonly generate: (scale: number, map: object) => Promise<string>;
  readonly officialQueries: () => Promise<Record<string, string>>;
  readonly officialAnswers: (scale: number) => Promise<Record<string, Rows>>;
  readonly differenceOf: (rows: Rows, official: Rows | undefined) => string | undefined;
}

const lab = new Lab({ spares: 0, timeouts: 'real' });
const project = join(lab.dir, 'analytics');
const programs: Child[] = [];
const all = Array.from({ length: 22 }, (_, at) => `q${at + 1}`);

// The DuckDB with TPC-H has 55 MB, so the workspace does not install it.
beforeAll(async () => {
  const filter = (path: string): boolean => !['data', 'node_modules'].includes(basename(path));
  cpSync(join(root, 'examples/analytics'), project, { recursive: true, filter });
  installMuster(lab.dir);
  const words = ['install', '--prefer-offline', '--no-audit', '--no-fund', '--ignore-scripts'];
  await promisify(execFile)('npm', words, { cwd: project, env: { ...process.env, ...forRegistry } });
}, 1_800_000);
afterAll(() => {
  for (const program of programs) program.signal('SIGKILL');
  return lab.close();
});

it('The example analytics prints that all its queries give the official answers, at the least scale', async () => {
  const program = new Child(
    spawn(process.execPath, ['main.js'], {
      cwd: project,
      env: { ...lab.env, NODE_OPTIONS: withoutSpares, SCALE: '0.01' },
    }),
  );
  programs.push(program);
  const { code } = await within('the program has ended', 1_800_000, program.ended);
  expect([program.errors, code], program.output).toEqual(['', 0]);
  for (const name of all) expect(program.output).toContain(`${name}: the official answer`);
  expect(program.output).toContain('2 replicas have moved.');
});

describe('The example analytics, on nodes of their own,', () => {
  const names = ['n1', 'n2', 'n3', 'n4'];
  const map = ring({ shards: 4, replicas: 2, nodes: names.slice(0, 3).map((name) => ({ name })) });
  let nodes: Worker[];
  let cluster: Cluster;
  /** What is wrong in the answers to the 22 queries, which are all asked at once. */
  let wrongAnswers: () => Promise<string[]>;

  beforeAll(async () => {
    const from = (file: string): Promise<object> => import(pathToFileURL(join(project, file)).href) as Promise<object>;
    const example = Object.assign({}, ...(await Promise.all(['load.js', 'tpch.js'].map(from)))) as Example;
    const queries = await example.officialQueries();
    const official = await example.officialAnswers(0.1);
    nodes = await lab.nodes(names, { jobs: join(project, 'jobs.js') });
    cluster = await lab.cluster(
      nodes.map(({ address }) => address),
      { shards: map },
    );
    await example.load(cluster, await example.generate(0.1, map), names);
    const check = async (name: string): Promise<string[]> => {
      const difference = example.differenceOf(
        await query(cluster, sql.raw(queries[name] ?? '')).toArray(),
        official[name],
      );
      return difference === undefined ? [] : [`${name}: ${difference}`];
    };
    wrongAnswers = async () => (await Promise.all(all.map(check))).flat();
  }, 600_000);

  it('gives the official answers while shards move to a new node', async () => {
    const plan = rebalance(await cluster.followShards(), names);
    const jobs = { export: 'exportShard', import: 'importShard', check: 'checkShard', drop: 'dropShard' };
    const state = { isMoving: true };
    const moving = cluster.moveShards(plan, jobs).finally(() => (state.isMoving = false));
    const asking = async (): Promise<void> => {
      while (state.isMoving) expect(await wrongAnswers()).toEqual([]);
    };
    await Promise.all([moving, asking()]);
    const files = names.map((name) =>
      readdirSync(join(lab.dir, `data-${name}`), { recursive: true, encoding: 'utf8' }),
    );
    expect(files.map((some) => some.filter((file) => file.endsWith('.duckdb')).length)).toEqual([3, 3, 3, 3]);
  });

  it('gives the official answers although a node is killed meanwhile', async () => {
    const killed = async (): Promise<void> => {
      const busy = () => cluster.nodes().find(({ load }) => load > 0);
      let name: string | undefined;
      await until('a node works on a query', () => (name = busy()?.name) !== undefined, 60_000);
      nodes[names.indexOf(name ?? '')]?.signal('SIGKILL');
    };
    const [wrong] = await Promise.all([wrongAnswers(), killed()]);
    expect(wrong).toEqual([]);
  });
});
