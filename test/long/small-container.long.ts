import { DuckDBInstance } from '@duckdb/node-api';
import { freePort } from '@muster/rigs/servers';
import { Child } from '@muster/testkit/chaos';
import { spawn } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { Cgroup, hasCgroup } from '@muster/testkit/cgroup';
import { blocksOf, copyPrograms } from '../harness/pages.ts';
import { lacksPhoto, realPhoto } from '../harness/photo.ts';
import { Project } from '../harness/project.ts';
import { skipsFor } from '../harness/skips.ts';
import { until } from '../harness/wait.ts';

const lacksCgroups = skipsFor(!hasCgroup('memory') && 'No cgroup can be made: run as root.');

/** The code of a file of the README. */
function printed(name: string): string {
  return (
    blocksOf('README.md')
      .find(({ file }) => file === name)
      ?.code.join('\n') ?? ''
  );
}

/** The README's server, with routes for its other examples. One service has one jobs module, so that joins the printed ones. */
function writeService(project: Project): void {
  copyPrograms('README.md', project.dir);
  project.write('thumbnails.mjs', printed('jobs.mjs'));
  project.write(
    'jobs.mjs',
    `export * from './thumbnails.mjs';
    export * from './carts.mjs';
    export * from './tables.mjs';
    export function hungry() {
      const parts = [];
      while (parts.length < 64) parts.push(Buffer.alloc(16 * 2 ** 20, 1));
    }`,
  );
  const [statement] = /query\(cluster, .*\)/.exec(printed('report.mjs')) ?? [];
  const routes = `express()
    .post('/cart/:name', async (req, res) => res.json(await cluster.actors.cart(req.params.name).add('tea')))
    .post('/report', async (req, res) => res.json(await ${statement}.toArray()))
    .post('/hungry', async (req, res) => res.json(await cluster.jobs.hungry().catch(({ message }) => message)))`;
  const server = printed('server.mjs').replace('express()', routes);
  project.write('server.mjs', `import { query, sql } from 'muster/sql';\n${server}`);
}

async function writeSales(project: Project): Promise<void> {
  mkdirSync(project.path('sales'));
  const instance = await DuckDBInstance.create();
  const connection = await instance.connect();
  const rows = "SELECT ['Bern', 'Oslo'][i % 2 + 1] AS city, (i % 4)::DOUBLE AS price FROM range(1000000) t(i)";
  for (const file of ['a', 'b']) await connection.run(`COPY (${rows}) TO '${project.path(`sales/${file}.parquet`)}'`);
  connection.closeSync();
  instance.closeSync();
}

/** Makes `count` requests, `atOnce` at a time. Returns the different answers. */
async function answersOf(count: number, atOnce: number, ask: (n: number) => Promise<string>): Promise<string[]> {
  const answers = new Set<string>();
  const client = async (_: unknown, first: number): Promise<void> => {
    for (let n = first; n < count; n += atOnce) answers.add(await ask(n).catch(String));
  };
  await Promise.all(Array.from({ length: atOnce }, client));
  return [...answers];
}

it.skipIf(lacksCgroups || lacksPhoto())(
  "The README's examples serve a busy day in one container of 512 MiB, which survives a job that asks for 1 GiB",
  { timeout: 900_000 },
  async () => {
    const group = new Cgroup('memory');
    onTestFinished(() => group.close());
    group.limit(512 * 2 ** 20);
    const project = new Project('');
    writeService(project);
    await writeSales(project);
    const port = await freePort();
    // Node sizes its heap by the cgroup in which it starts.
    const shell = spawn('sh', ['-c', 'read enclosed; exec "$0" server.mjs', process.execPath], {
      cwd: project.dir,
      env: { ...project.env, PORT: String(port) },
    });
    const service = new Child(shell);
    onTestFinished(() => void service.signal('SIGKILL'));
    group.add([service.pid]);
    shell.stdin.end('\n');

    const post = (path: string, init?: RequestInit): Promise<Response> =>
      fetch(`http://127.0.0.1:${port}/${path}`, { method: 'POST', ...init });
    const answer = async (path: string): Promise<string> => (await post(path)).text();
    const body = readFileSync(realPhoto);
    const thumbnail = async (): Promise<string> => {
      const response = await post('', { body, headers: { 'content-type': 'image/jpeg' } });
      const text = await response.text();
      return response.ok ? text.slice(0, 4) : text.slice(0, 250);
    };
    const addToCarts = (): Promise<string[]> => answersOf(10_000, 100, (customer) => answer(`cart/${customer}`));
    const busyDay = (photosAtOnce: number): Promise<unknown[]> =>
      Promise.all([addToCarts(), answersOf(200, photosAtOnce, thumbnail), answer('report')]);
    const averages = '[{"city":"Bern","price":1},{"city":"Oslo","price":2}]';

    await until('the service listens', () => answer('none').catch(() => undefined), 60_000);
    expect(await busyDay(200), service.errors).toEqual([['1'], ['RIFF'], averages]);
    expect(await answer('hungry')).toMatch(/container ran out of memory/);
    // Now all carts live from the start. With 200 MB of bodies that Express holds, they would leave no room for a job.
    expect(await busyDay(25), service.errors).toEqual([['2'], ['RIFF'], averages]);
  },
);
