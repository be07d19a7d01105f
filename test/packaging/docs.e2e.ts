import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { DuckDBInstance } from '@duckdb/node-api';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { commands, usage } from '@muster/cli';
import { holdPort } from '@muster/rigs/held-port';
import { freePort, lacks, startBroker } from '@muster/rigs/servers';
import { usage as workerUsage } from 'muster/worker-usage';
import { Lab } from '../harness/lab.ts';
import type { Block } from '../harness/pages.ts';
import {
  blocksOf,
  brokenLinks,
  shownPrograms,
  isCode,
  isNamed,
  isSlow,
  pages,
  Printed,
  readPage,
  root,
} from '../harness/pages.ts';
import { expectPrints, readerIn } from '../harness/prints.ts';
import { until, within } from '../harness/wait.ts';
import { parts } from '../harness/root.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
const printed = new Printed(join(lab.dir, 'pages'));
let said = '';
// The compiler has half a minute to do on a small machine, also where that has other things to do.
beforeAll(() => void (said = printed.compile()), 300_000);
afterAll(() => lab.close());
const { start, outputOf } = readerIn(lab, printed);

/** Programs that need something from outside, which tests below or in test/long give them; and modules that nothing in their page loads. */
const runApart = [
  'README.md: report.mjs',
  'README.md: server.mjs',
  'README.md: uploads.mjs',
  'docs/guides/beyond-one-machine.md: main.ts',
  'docs/guides/bundling.md: cluster.ts',
  'docs/guides/dashboard.md: service.ts',
  'docs/guides/http.md: service.ts',
  'docs/guides/kubernetes.md: cluster.ts',
  'docs/guides/look-into-a-cluster.md: look.ts',
  'docs/guides/monitor-a-cluster.md: telemetry.ts',
  'docs/guides/nodes-that-dial.md: service.ts',
  'docs/guides/nodes-that-join-and-leave.md: main.ts',
  'docs/guides/queue-transactions.md: service.ts',
  'docs/guides/test-your-jobs.md: jobs.test.ts',
  'docs/guides/run-from-a-terminal.md: backup.ts',
  'docs/guides/run-nodes.md: main.ts',
  'docs/guides/tracing.md: tracer.ts',
  'docs/guides/uploads.md: service.ts',
  'docs/guides/stream-brokers.md: archive.ts',
  'docs/guides/stream-brokers.md: camera.ts',
  'docs/reference/extending.md: bucket.test.mjs',
  'docs/guides/write-a-job.md: images.ts',
  'docs/guides/run-nodes.md: node.ts',
  'docs/reference/chaos-lab.md: orphans.test.ts',
  'docs/reference/extending.md: broker.test.mjs',
  'docs/reference/extending.md: logs.test.mjs',
  'docs/reference/extending.md: storage.test.mjs',
];

describe('The code in the pages', () => {
  it('says in its first line which file it is, and is all of that file', () => {
    const blocks = pages.flatMap(blocksOf).filter(isCode);
    const nameless = blocks.filter((block) => !isNamed(block));
    expect(nameless.map(({ page, line }) => `${page}:${line}`)).toEqual([]);
    const files = blocks.map(({ page, file }) => `${page}: ${file}`);
    expect(files.filter((file, at) => files.indexOf(file) !== at)).toEqual([]);
    expect(blocks.length).toBeGreaterThan(20);
  });

  it('is a program that a test runs, or a module that others load', () => {
    const shown = new Set(shownPrograms().map(({ page, file }) => `${page}: ${file}`));
    const blocks = pages.flatMap(blocksOf).filter(isCode);
    const isLoaded = ({ page, file }: Block): boolean =>
      blocks.some(
        (other) =>
          other.page === page && other.file !== file && other.code.join('\n').includes(file.replace(/ts$/, 'js')),
      );
    const unrun = blocks.filter((block) => !shown.has(`${block.page}: ${block.file}`) && !isLoaded(block));
    expect(unrun.map(({ page, file }) => `${page}: ${file}`).sort()).toEqual(runApart.toSorted());
  });

  it("compiles, with the tsconfig.json that they tell to use, against the packages' types", () => {
    expect(said).toBe('');
  });
});

it('Each part has a README, and a row in ARCHITECTURE.md', () => {
  const rows = readPage('ARCHITECTURE.md').matchAll(/^\| \[`(\w+\/[\w-]+)`\]\(\1\/README\.md\) \|/gm);
  expect(Array.from(rows, ([, part = '']) => part).toSorted()).toEqual(parts.toSorted());
});

describe('A program prints what its page says', () => {
  // test/long/guides.long.ts runs the others.
  for (const shown of shownPrograms().filter((one) => !isSlow(one)))
    it(`${shown.page}: ${shown.file}`, () => expectPrints(lab, printed, shown));
});

describe('The program in', () => {
  /** Two nodes with the job `add`, which most guides assume. */
  let addresses: string[];
  beforeAll(async () => {
    const nodes = await lab.nodes(['a', 'b'], { jobs: printed.path('packages/muster/README.md', 'jobs.mjs') });
    addresses = nodes.map(({ address }) => address);
  });

  it('README.md answers a damaged image with an error, and a photo with its thumbnail', async () => {
    const port = await freePort();
    start([printed.path('README.md', 'server.mjs')], { PORT: String(port) });
    const post = (photo: string): Promise<Response> =>
      fetch(`http://127.0.0.1:${port}`, {
        method: 'POST',
        headers: { 'content-type': 'image/jpeg' },
        body: readFileSync(join(root, 'examples/thumbnails/photos', photo)),
      });
    const refusal = await until('the server answers', () => post('torn.jpg').catch(() => undefined), 60_000);
    expect(refusal.status).toBe(500);
    const thumbnail = Buffer.from(await (await post('hills.jpg')).arrayBuffer());
    // The format and the width, from the header. Loading sharp here would change the environment of other tests.
    expect([thumbnail.toString('latin1', 8, 16), thumbnail.readUInt16LE(26)]).toEqual(['WEBPVP8 ', 200]);
  });

  it.each([
    ['README.md', 'uploads.mjs'],
    ['docs/guides/uploads.md', 'service.ts'],
  ])('%s answers an upload with its compressed bytes', async (page, file) => {
    const port = await freePort();
    start([printed.path(page, file)], { PORT: String(port) });
    const body = Array.from({ length: 300_000 }, (_, at) => at).join();
    const post = (): Promise<Response | undefined> =>
      fetch(`http://127.0.0.1:${port}`, { method: 'POST', body }).catch(() => undefined);
    const response = await until('the server answers', post, 60_000);
    expect(String(gunzipSync(await response.arrayBuffer())) === body).toBe(true);
  });

  it('README.md averages over a folder of Parquet files', async () => {
    mkdirSync(join(lab.dir, 'sales'));
    const database = await (await DuckDBInstance.create()).connect();
    for (const [name, rows] of Object.entries({ may: "('Oslo', 1), ('Oslo', 2)", june: "('Oslo', 9), ('Bern', 5)" }))
      await database.run(`COPY (FROM (VALUES ${rows}) AS sales (city, price)) TO '${lab.dir}/sales/${name}.parquet'`);
    database.closeSync();
    expect(await outputOf('README.md', 'report.mjs')).toEqual(['Bern 5', 'Oslo 4']);
  });

  it('the guide to nodes calls a job on nodes that somebody has started', async () => {
    const jobs = printed.path('packages/muster/README.md', 'jobs.mjs');
    const { address } = await lab.node('c', { jobs });
    expect(await outputOf('docs/guides/run-nodes.md', 'main.ts', address)).toEqual(['3']);
  });

  it('the guide to the dashboard shows it among the pages of a service', async () => {
    const port = await freePort();
    const service = start([printed.path('docs/guides/dashboard.md', 'service.ts')], {
      PORT: String(port),
      ADMIN_COOKIES: 'session=ann',
    });
    const url = `http://127.0.0.1:${port}/ops/`;
    await until('the service listens', () => service.output.includes(url));
    expect((await fetch(url)).status).toBe(404);
    const admin = { headers: { cookie: 'session=ann' } };
    expect(await (await fetch(url, admin)).text()).toContain('<title>Muster</title>');
    expect(await (await fetch(`${url}api/jobs`, admin)).json()).toMatchObject({ list: [], missing: [] });
    expect(await (await fetch(`http://127.0.0.1:${port}/`)).text()).toBe('This is the service.\n');
    service.signal('SIGKILL');
  });

  it.each([
    ['docs/guides/run-from-a-terminal.md', 'backup.ts'],
    ['docs/guides/tracing.md', 'tracer.ts'],
  ])('%s shows only a module, which loads', async (page, file) => {
    const loading = start([printed.path(page, file)]);
    const { code } = await within('the module is loaded', 60_000, loading.ended);
    expect([loading.errors, code]).toEqual(['', 0]);
  });

  it.each(['logs', 'broker', 'storage'])(
    'the page on extending Muster tests an implementation of its own with the suite for %s',
    async (name) => {
      const report = start([printed.path('docs/reference/extending.md', `${name}.test.mjs`)]);
      expect((await within('the suite has ended', 110_000, report.ended)).code, report.output).toBe(0);
    },
  );

  it.skipIf(lacks('redis-server'))('the guide to streams sends frames to a consumer that comes later', async () => {
    const page = 'docs/guides/stream-brokers.md';
    const broker = await startBroker['redis-server']();
    try {
      const url = `redis://127.0.0.1:${broker.port}`;
      const camera = start([printed.path(page, 'camera.ts'), url]);
      expect((await within('the camera has ended', 60_000, camera.ended)).code, camera.errors).toBe(0);
      expect(await outputOf(page, 'archive.ts', url)).toEqual(['10 1000000', '20 1000000']);
    } finally {
      await broker.stop();
    }
  });

  it('the guide to tests has tests that pass', async () => {
    const report = await outputOf('docs/guides/test-your-jobs.md', 'jobs.test.ts');
    expect(report).toContainEqual(expect.stringMatching(/ pass 2\b/));
  });

  it('the guide to operators tells what runs, and what it cannot reach', async () => {
    const [address = ''] = addresses;
    using held = await holdPort();
    const gone = `ws://127.0.0.1:${held.port}`;
    expect(await outputOf('docs/guides/look-into-a-cluster.md', 'look.ts', address, gone)).toEqual([
      'a 0 jobs, and 0 more',
      `${gone} unreachable`,
    ]);
  });

  it('the guide to nodes that join and leave reads them from a file', async () => {
    const [address = ''] = addresses;
    writeFileSync(join(lab.dir, 'nodes.txt'), `${address} # a comment\n`);
    expect(await outputOf('docs/guides/nodes-that-join-and-leave.md', 'main.ts')).toEqual(["[ 'a' ]"]);
  });

  it('the guide to nodes starts one from code, and drains it', async () => {
    copyFileSync(printed.path('packages/muster/README.md', 'jobs.mjs'), join(lab.dir, 'jobs.mjs'));
    const [line] = await outputOf('docs/guides/run-nodes.md', 'node.ts');
    expect(line).toMatch(/^ws:\/\/127\.0\.0\.1:\d+ \[ 'add', 'primes' \]$/);
  });
});

describe('The package that users install', () => {
  it("has the worker's own command", () => {
    const main = join(root, 'lib/muster/node/bin/muster-worker.js');
    const { stdout } = spawnSync(process.execPath, [main, '--help'], { encoding: 'utf8' });
    expect(stdout).toContain('muster-worker --id NAME --jobs FILE --secret FILE');
  });
});

describe('The pages', () => {
  it('link to what is there', () => {
    expect(pages.flatMap(brokenLinks)).toEqual([]);
  });

  it('under docs/ each stand once in docs/README.md, from which the site takes its sidebar', () => {
    const lines = readPage('docs/README.md').matchAll(/^(?: {2})*- \[.+?\]\((\w+\/.+?)\)/gm);
    const listed = Array.from(lines, ([, page]) => `docs/${page}`);
    expect(listed.toSorted()).toEqual(pages.filter((page) => /^docs\/.*\//.test(page)).toSorted());
  });

  it('never tell to install `muster` from the npm registry, where another project has that name', () => {
    const fromRegistry = /\b(?:npm|pnpm|yarn) (?:i|install|add)\b[^\n#`]*\smuster(?:@\S+)?(?=[\s`]|$)/m;
    expect(pages.filter((page) => fromRegistry.test(readPage(page)))).toEqual([]);
  });

  it('name options that there are', () => {
    const helpOf = (program: string): string =>
      spawnSync(process.execPath, [join(root, program), '--help'], { encoding: 'utf8' }).stdout;
    const help = [
      'lib/store/bin/muster-objects.js',
      'lib/testkit/bin/muster-sim.js',
      'lib/testkit/bin/muster-chaos.js',
      'lib/testkit/bin/muster-differ.js',
      'apps/demo/dist/main.js',
      'test/bench/main.mjs',
    ].map((program) => helpOf(program));
    help.push(workerUsage(), usage(), ...Object.entries(commands).map(([name, command]) => command.help(name)));
    // Those of Node, npm, pnpm, Docker, kubectl, bundlers, scripts/docs.mjs, npm run docs and npm run streams.
    const others = ['--watch', '--conditions', '--check', '--omit', '--init', '--build', '--from-file', '--test'];
    others.push('--platform', '--format', '--external', '--on', '--no-addons', '--data-binary', '--serve');
    others.push('--ignore-not-found', '--allow-git', '--allow-build');
    const known = [...optionsIn(help.join(' ')), ...others];
    // That page is generated, and lists options of Node.
    const written = pages.filter((page) => page !== 'docs/reference/cluster-start.md');
    const named = written.flatMap((page) => optionsIn(readPage(page)).map((option) => `${page}: ${option}`));
    expect(named.filter((one) => !known.includes(one.split(' ')[1] ?? ''))).toEqual([]);
    expect(named.length).toBeGreaterThan(20);
  });

  it.each([
    ['of reference say', 'scripts/docs.mjs'],
    ['of the protocol say in their tables', 'packages/rexi/scripts/docs.mjs'],
  ])('%s what the code says', (_which, script) => {
    const check = spawnSync(process.execPath, [script, '--check'], { cwd: root, env: lab.env, encoding: 'utf8' });
    expect(check.stderr).toBe('');
    expect(check.status).toBe(0);
  });
});

function optionsIn(text: string): string[] {
  return [...new Set(text.match(/(?<![\w-])--[a-z][a-z-]+/g))];
}
