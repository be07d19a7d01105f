// docs.e2e.ts runs these programs as printed. Here, only the line that makes the cluster differs.
import { DuckDBInstance } from '@duckdb/node-api';
import { freePort } from '@muster/rigs/servers';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { spawnNode } from '../harness/child.ts';
import { Lab } from '../harness/lab.ts';
import { copyPrograms, root, shownIn } from '../harness/pages.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

const starts = /Cluster\.start\((new URL\('(.+?)', import\.meta\.url\))\)/;

describe.each([
  ['Cluster.local', 'Cluster.local({ jobs: $1 })'],
  ['connect', "(await import('muster')).connect()"],
])("With %s, the README's", { timeout: 120_000 }, (way, replacement) => {
  function newProject(): string {
    const dir = lab.beat();
    copyPrograms('README.md', dir);
    symlinkSync(join(root, 'node_modules'), join(dir, 'node_modules'));
    writeFileSync(join(dir, 'package.json'), '{}');
    return dir;
  }

  /** Starts a node in the project, and returns the variables with which `connect` finds it. */
  async function nodeIn(dir: string, jobs: string): Promise<NodeJS.ProcessEnv> {
    const node = await lab.node(`n${lab.workers.length}`, {
      jobs,
      isStrict: false,
      within: (command, words) => ['env', ['-C', dir, command, ...words]],
    });
    return { MUSTER_NODES: node.address, MUSTER_SECRET_FILE: lab.secretFile };
  }

  async function start(dir: string, file: string, env: NodeJS.ProcessEnv = {}) {
    const code = readFileSync(join(dir, file), 'utf8');
    const [, , jobs = ''] = starts.exec(code) ?? [];
    expect(jobs).not.toBe('');
    writeFileSync(join(dir, file), code.replace(starts, replacement));
    const ofNode = way === 'connect' ? await nodeIn(dir, jobs) : {};
    const program = spawnNode([file], { cwd: dir, env: { ...lab.env, ...ofNode, ...env } });
    onTestFinished(() => void program.signal('SIGKILL'));
    return program;
  }

  async function expectPrinted(dir: string, file: string, lines: readonly string[]): Promise<void> {
    const program = await start(dir, file);
    const { code } = await program.gone(file, 90_000);
    expect([code, program.errors, program.output.trimEnd().split('\n')]).toEqual([0, '', lines]);
  }

  for (const { file, prints } of shownIn('README.md'))
    it(`${file} prints what the page says`, () => expectPrinted(newProject(), file, prints));

  it('report.mjs averages over a folder of Parquet files', async () => {
    const dir = newProject();
    mkdirSync(join(dir, 'sales'));
    const database = await (await DuckDBInstance.create()).connect();
    for (const [name, rows] of Object.entries({ may: "('Oslo', 1), ('Oslo', 2)", june: "('Oslo', 9), ('Bern', 5)" }))
      await database.run(`COPY (FROM (VALUES ${rows}) AS sales (city, price)) TO '${dir}/sales/${name}.parquet'`);
    database.closeSync();
    await expectPrinted(dir, 'report.mjs', ['Bern 5', 'Oslo 4']);
  });

  it('server.mjs answers a damaged image with an error, and a photo with its thumbnail', async () => {
    const port = await freePort();
    await start(newProject(), 'server.mjs', { PORT: String(port) });
    const post = (photo: string): Promise<Response> =>
      fetch(`http://127.0.0.1:${port}`, {
        method: 'POST',
        headers: { 'content-type': 'image/jpeg' },
        body: readFileSync(join(root, 'examples/thumbnails/photos', photo)),
      });
    const refusal = await until('the server answers', () => post('torn.jpg').catch(() => undefined), 60_000);
    const thumbnail = await (await post('hills.jpg')).text();
    expect([refusal.status, thumbnail]).toEqual([500, expect.stringContaining('WEBPVP8')]);
  });
});
