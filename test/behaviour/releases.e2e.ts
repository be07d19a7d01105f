import type { Cluster } from 'muster';
import type { RequestPlan } from '@muster/coordinator';
import { operate } from '@muster/coordinator';
import { dashboard } from '@muster/dashboard';
import { execFile } from 'node:child_process';
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { createRequire } from 'node:module';
import { codeAndText } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import { blocksOf } from '../harness/pages.ts';
import { failureOf, until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const lab = new Lab({ spares: 0 });
afterAll(() => lab.close());

function write(folder: string, files: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(files)) {
    const path = join(lab.dir, folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  }
}

const ids = ['a', 'b', 'c'];
const deployed = new Map<string, string>();
let nodes: Worker[];
let cluster: Cluster;

/** Jobs of the release `broken` do not load, and `which` fails in `bad`. */
function deploy(id: string, release: string): void {
  deployed.set(id, release);
  write(id, {
    'muster-release.txt': `${release}\n`,
    'jobs.mjs': `import { existsSync } from 'node:fs';
      import { setTimeout } from 'node:timers/promises';
      const release = '${release}';
      if (release === 'broken') throw new Error('broken on purpose');
      export const fail = async () => { throw new Error('on purpose'); };
      export const which = async () => (release === 'bad' ? fail() : release);
      export const crash = async () => (release === 'bad' ? process.exit(1) : release);
      export async function* rows() { yield release; }
      export const failAt = async (id, { node }) => (node === id ? fail() : release);
      export const children = (options, { cluster }) => cluster.map('which', Array(12).fill(0), options).toArray();
      export async function hold(file, ctx) {
        ctx.progress('began');
        while (!existsSync(file)) await setTimeout(10);
        return release;
      }`,
  });
}

const withoutDigests = (text: unknown): string => String(text).replaceAll(/\+[0-9a-f]{12}/g, '');
const named = (name: string): unknown => expect.stringMatching(`^${name}\\+`);
const muster = (...words: string[]): Promise<string> =>
  codeAndText(...words, '--nodes', nodes.map(({ address }) => address).join(), '--secret', lab.secretFile).then(
    withoutDigests,
  );
const releases = (): unknown[] => cluster.nodes().map(({ release }) => withoutDigests(release));

async function run(...wanted: string[]): Promise<void> {
  const changed = ids.filter((id, at) => releases()[at] !== wanted[at] || deployed.get(id) !== wanted[at]);
  for (const id of changed) deploy(id, wanted[ids.indexOf(id)] ?? '');
  if (changed.length > 0) await muster('reload', ...changed);
  await until('the service knows the releases', () => releases().join() === wanted.join());
}

/** Takes the only slot of the node, until the returned function is called. */
async function occupy(node: string): Promise<() => Promise<unknown>> {
  const file = join(lab.beat(), 'go');
  let hasBegun = false;
  const held = cluster.call('hold', file, { node, release: 'same', onProgress: () => (hasBegun = true) });
  await until('the job has begun', () => hasBegun);
  return () => (writeFileSync(file, ''), held);
}

async function expectOnDashboard(texts: readonly string[]): Promise<void> {
  await using observer = operate({ nodes: nodes.map(({ address }) => address), secret: lab.secret });
  const page = dashboard({ observer, may: () => 'observer' });
  onTestFinished(() => page.close());
  const { body } = await page.fetch(new Request('http://localhost/api/events'));
  let events = '';
  for await (const text of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    events = withoutDigests(events + text);
    if (texts.every((one) => events.includes(one))) break;
  }
  for (const text of texts) expect(events).toContain(text);
}

beforeAll(async () => {
  for (const id of ids) deploy(id, 'v1');
  const args = ['--lane', 'default=1', '--health-port', '0'];
  nodes = await Promise.all(ids.map((id) => lab.node(id, { jobs: join(lab.dir, id, 'jobs.mjs'), args })));
  const shards = [
    { id: 0, nodes: ['a', 'b'] },
    { id: 1, nodes: ['b', 'c'] },
    { id: 2, nodes: ['c', 'a'] },
  ];
  cluster = await lab.cluster(
    nodes.map(({ address }) => address),
    { shards },
  );
});

describe('the release of a node', () => {
  const digestAt = async (id: string, files: Record<string, string>): Promise<unknown> => {
    deployed.delete(id);
    rmSync(join(lab.dir, id, 'muster-release.txt'), { force: true });
    write(id, files);
    return /"release": ?"(\w{12})"/.exec(await muster('reload', id, '--json'))?.[1];
  };

  it('is a digest that is equal on all machines, and changes with any code that the module loads', async () => {
    const filesOf = (platform: string, newline: string) => ({
      'jobs.mjs': `import './helper.cjs'; import 'library'; import '@muster/fake';${newline}export const job = async () => 1;`,
      'helper.cjs': "require(['.', 'computed.json'].join('/'));",
      'computed.json': '1',
      'node_modules/library/package.json': '{ "name": "library" }',
      'node_modules/library/index.js': "require('native');",
      'node_modules/native/package.json': `{ "os": ["${platform}"] }`,
      'node_modules/native/index.js': `// ${platform}`,
      'node_modules/@muster/fake/package.json': '{ "name": "@muster/fake" }',
      'node_modules/@muster/fake/index.js': `// ${platform}`,
    });
    const first = await digestAt('a', filesOf('linux', '\n'));
    expect(await digestAt('b', filesOf('win32', '\r\n'))).toBe(first);
    const second = await digestAt('a', { 'computed.json': '2' });
    const third = await digestAt('a', { 'node_modules/library/index.js': '' });
    expect(new Set([first, second, third, undefined]).size).toBe(4);
  });

  it('changes with the version of a package that a job imports when it runs, but not of one that only gives types', async () => {
    const packageAt = (name: string, version: string) => ({
      [`node_modules/${name}/package.json`]: JSON.stringify({ name, version, main: 'lib/index.js' }),
      [`node_modules/${name}/lib/package.json`]: '{ "type": "module" }',
      [`node_modules/${name}/lib/index.js`]: '',
    });
    const jobs = `import 'early'; // was: await import('types')
      /** @type {import('types').Rate} */
      export const job = () => Promise.all([import(/* @vite-ignore */ 'rates'), import('early'), import('missing'), import('node:fs')]);`;
    const all = (version: string) => ({ ...packageAt('types', version), ...packageAt('early', version) });
    const first = await digestAt('a', { 'jobs.mjs': jobs, ...packageAt('rates', '1.0.0'), ...all('1.0.0') });
    expect(await digestAt('a', all('2.0.0'))).toBe(first);
    const second = await digestAt('a', packageAt('rates', '2.0.0'));
    expect(new Set([first, second, undefined]).size).toBe(3);
  });

  it('differs with its code, even if its name has stayed the same', async () => {
    await run('v1', 'v1', 'v1');
    deploy('a', 'v2');
    write('a', { 'muster-release.txt': 'v1' });
    await muster('reload', 'a');
    expect(await muster('nodes')).toContain('mixed releases');
    expect(await cluster.scatter('which', 0, { release: 'same' }).toArray()).toEqual(['v1', 'v1', 'v1']);
  });

  it('is not blamed for the crashes of the one before it', async () => {
    const crash = (): Promise<unknown> => cluster.call('crash', 0, { node: 'c' });
    await run('v1', 'v1', 'bad');
    await expect.poll(async () => (await failureOf(crash())).code, { timeout: 60_000 }).toBe('poisoned');
    await run('v1', 'v1', 'v1');
    expect(await crash()).toBe('v1');
  });

  it('shows in commands, errors, metrics and the dashboard, as do mixed releases and a failed reload until they are mended', async () => {
    await run('v2', 'v1', 'v1');
    const metrics = async (): Promise<string> =>
      (await fetch(`${String(nodes[0]?.lines('ready')[0]?.['health'])}/metrics`)).text().then(withoutDigests);
    expect(await failureOf(cluster.call('fail', 0, { node: 'a' }))).toMatchObject({ release: named('v2') });
    expect(await muster('errors')).toMatch(/release +v2/);
    deploy('a', 'two words');
    await muster('reload', 'a');
    expect(await muster('nodes')).toMatch(
      /RELEASE\na .* v2\n[^]*mixed releases: v2, v1.\nThe last reload of a has failed: .*got "two words"/,
    );
    expect(await metrics()).toContain('muster_node_release{muster_release="v2"} 1');
    expect(await metrics()).toContain('muster_node_reload_failed 1');
    await expectOnDashboard(['v2 on a; v1 on b and c', 'The last reload of a has failed']);
    await run('v1', 'v1', 'v1');
    expect(await muster('nodes')).not.toMatch(/mixed|failed/);
    expect(await metrics()).toContain('muster_node_reload_failed 0');
  });
});

const refused = { code: 'unavailable', detail: 'release', retryable: true };

describe('a request among mixed releases', () => {
  beforeAll(() => run('v2', 'v1', 'v1'));

  it('says so in its plan, unless it has asked for one release', async () => {
    const mixed = cluster.scatter('rows', 0, { over: 'nodes', explain: true });
    await mixed.toArray();
    expect(withoutDigests(mixed.plan)).toContain('mixed releases: v1, v2');
    const pinned = cluster.scatter('rows', 0, { release: 'same', explain: true, race: true });
    expect([await pinned.toArray(), pinned.plan?.mixedReleases]).toEqual([['v1', 'v1', 'v1'], undefined]);
  });

  it('keeps the items of a map and the children of a job on its release', async () => {
    const items = Array.from({ length: 12 }, () => 0);
    expect(await cluster.map('which', items, { release: 'v2' }).toArray()).toEqual(items.map(() => 'v2'));
    expect(await cluster.call('children', {}, { release: 'v2' })).toEqual(items.map(() => 'v2'));
    expect(await cluster.call('children', { release: 'same' })).toEqual(items.map(() => 'v1'));
  });

  it('does not try a failed part again on another release', async () => {
    expect(await cluster.call('failAt', 'a', { shard: 0 })).toBe('v1');
    const error = await failureOf(cluster.call('failAt', 'a', { shard: 0, release: 'v2' }));
    expect(error).toMatchObject({ code: 'job_failed', release: named('v2') });
  });

  it('runs nothing if no release can answer, unless a partial answer will do', async () => {
    const rows = cluster.scatter('which', 0, { over: 'nodes', release: 'same', timeout: 400, explain: true });
    const error = await failureOf(rows.toArray());
    expect(error).toMatchObject(refused);
    expect(withoutDigests(error.message)).toContain('needs release v1, but a runs v2');
    expect(rows.plan?.parts.flatMap(({ copies }) => copies)).toEqual([]);
    const impatient = await lab.cluster(
      nodes.map(({ address }) => address),
      { constants: { connect: 3_000 } },
    );
    const { replies, missing } = await impatient.broadcast('which', 0, { release: 'same', partial: true });
    expect([replies, missing]).toMatchObject([[{ value: 'v1' }, { value: 'v1' }], [{ error: refused }]]);
  });

  it('waits until the nodes have one release', async () => {
    const rows = cluster.scatter('which', 0, { over: 'nodes', release: 'same' }).toArray();
    await run('v1', 'v1', 'v1');
    expect(await rows).toEqual(['v1', 'v1', 'v1']);
  });
});

describe('a node that reloads in the middle of a request', () => {
  it('finishes running jobs, gives pinned ones to others or refuses them, and tells where the rest ran', async () => {
    await run('v1', 'v1', 'v1');
    const free = await occupy('a');
    let plan: RequestPlan | undefined;
    const outcomes = Promise.all([
      cluster.scatter('which', 0, { parts: [1, 2, 3, 4, 5, 6, 7, 8], release: 'same' }).toArray(),
      failureOf(cluster.call('which', 0, { node: 'a', release: 'v1' })),
      failureOf(cluster.stream('rows', 0, { node: 'a', release: 'v1' }).toArray()),
      failureOf(cluster.call('fail', 0, { node: 'a' })),
      cluster.broadcast('which', 0, { explain: (its) => (plan = its) }),
    ]);
    await run('v2', 'v1', 'v1');
    expect(await free()).toBe('v1');
    expect(await outcomes).toMatchObject([Array(8).fill('v1'), refused, refused, { release: named('v2') }, {}]);
    expect(plan?.mixedReleases).toEqual(['v1', 'v2'].map(named));
  });

  it('fails a map whose release is gone, and mixes none', async () => {
    await run('v2', 'v1', 'v1');
    const values: unknown[] = [];
    async function* items(): AsyncGenerator<number> {
      yield 1;
      await until('the first item is done', () => values.length > 0);
      await run('v1', 'v1', 'v1');
      yield 2;
    }
    const read = async (): Promise<void> => {
      for await (const value of cluster.map('which', items(), { node: 'a', release: 'same', timeout: 4_000 }))
        values.push(value);
    };
    expect([await failureOf(read()), values]).toMatchObject([refused, ['v2']]);
  });
});

describe('muster reload --rolling', () => {
  async function roll(watch: number, ...next: string[]): Promise<string> {
    for (const [at, id] of ids.entries()) deploy(id, next[at] ?? '');
    return muster('reload', '--all', '--rolling', '--watch', String(watch));
  }

  it('stops at the first node that does not load, or whose files were missed', async () => {
    await run('v1', 'v1', 'v1');
    expect(await roll(0, 'v2', 'broken', 'v2')).toMatch(
      /^1 a now runs release v2; it ran v1.\n.*Not reloaded: b, c.\n.*broken on purpose/,
    );
    expect(await roll(0, 'v2', 'v1', 'v2')).toMatch(/^1 [^]*Not reloaded: c.\n.*loaded release v1, but a has v2/);
    expect(releases()).toEqual(['v2', 'v1', 'v1']);
  });

  it('stops at the first node whose jobs begin to fail, also at a second try, but not for jobs that failed before', async () => {
    const ask = () => Promise.allSettled(['which', 'fail'].map((job) => cluster.call(job, 0, { node: 'a' })));
    const ending = new AbortController();
    await ask();
    const load = (async () => {
      while (!ending.signal.aborted) await ask();
    })();
    onTestFinished(() => (ending.abort(), load));
    expect(await roll(300, 'v3', 'v3', 'v3')).toMatch(/^0 (. now runs release v3.*\n){3}$/);
    for (let tries = 0; tries < 2; tries += 1)
      expect(await roll(30_000, 'bad', 'bad', 'bad')).toMatch(/^1 [^]*since the reload: which \(\d+ of \d+\)\./);
    expect(releases()).toEqual(['bad', 'v3', 'v3']);
  });
});

it('The commands of the guide release jobs under systemd, with their files, and roll them back', async () => {
  const app = join(lab.dir, 'app');
  const bin = (name: string): string => createRequire(import.meta.url).resolve(`muster/${name}`);
  mkdirSync(join(lab.dir, 'installed/.bin'), { recursive: true });
  symlinkSync(bin('muster-worker'), join(lab.dir, 'installed/.bin/muster-worker'));
  writeFileSync(join(lab.dir, 'installed/.bin/muster'), `#!/bin/sh\nexec node '${bin('muster')}' "$@"`, {
    mode: 0o755,
  });
  for (const name of ['v1', 'v2']) {
    write(`app/${name}`, {
      data: name,
      'jobs.js': `import fs from 'node:fs'; export const read = async () => '${name} ' + fs.readFileSync('data');`,
    });
    write(`app/${name}`, { 'package.json': '{ "type": "module" }' });
    symlinkSync(join(lab.dir, 'installed'), join(app, name, 'node_modules'));
  }
  symlinkSync('v1', join(app, 'current'));
  const [unit = '', release = '', rollback = ''] = blocksOf('docs/guides/release-jobs.md').map(({ code }) =>
    code.join('\n').replaceAll('/srv/app', app),
  );
  const [, command = '', jobs = '', directory = ''] = /=(\S+) .*--jobs (\S+) --directory (\S+)/.exec(unit) ?? [];
  const { address } = await lab.node('unit', { command, jobs, args: ['--directory', directory] });
  const service = await lab.cluster([address]);
  const first = service.nodes()[0]?.release ?? '';
  const PATH = `${dirname(command)}:${lab.env['PATH']}`;
  const env = { ...lab.env, PATH, MUSTER_NODES: address, MUSTER_SECRET_FILE: lab.secretFile };
  await promisify(execFile)('sh', ['-ec', `${release} --watch 100`], { env });
  expect(await service.call('read', 0, { release: 'v2' })).toBe('v2 v2');
  await promisify(execFile)('sh', ['-ec', rollback], { env });
  expect(await service.call('read', 0, { release: first })).toBe('v1 v1');
});

it('Old code reads the files of its own release after the link has changed, also after a failed reload, until its folder is gone', async () => {
  const current = join(lab.dir, 'linked/current');
  const read = "import fs from 'node:fs'; export const read = async () => fs.readFileSync('data', 'utf8');";
  write('linked/v1', { data: 'v1', 'jobs.mjs': `${read} export const exit = () => process.exit(1);` });
  write('linked/v2', { data: 'v2', 'jobs.mjs': "throw new Error('broken on purpose');" });
  symlinkSync('v1', current);
  const args = ['--directory', current, '--executors', '1'];
  const { address } = await lab.node('linked', { jobs: join(current, 'jobs.mjs'), args });
  const service = await lab.cluster([address]);
  const readInNewProcess = async (): Promise<unknown> => {
    await expect(service.call('exit', 0)).rejects.toMatchObject({ code: 'executor_lost' });
    return service.call('read', 0);
  };
  rmSync(current);
  symlinkSync('v2', current);
  expect(await readInNewProcess()).toBe('v1');
  const reloaded = await codeAndText('reload', 'linked', '--nodes', address, '--secret', lab.secretFile);
  expect(reloaded).toContain('broken on purpose');
  expect(await readInNewProcess()).toBe('v1');
  rmSync(join(lab.dir, 'linked/v1'), { recursive: true });
  expect(await readInNewProcess()).toBe('v2');
});
