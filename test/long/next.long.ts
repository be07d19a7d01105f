import { type Child, processesWith } from '@muster/testkit/chaos';
import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { freePort } from '@muster/rigs/servers';
// @ts-expect-error -- plain JavaScript, which npm runs on a machine that has nothing else yet
import { copyPackage } from '../../scripts/build/manifest.mjs';
import { spawnNode } from '../harness/child.ts';
import { Lab } from '../harness/lab.ts';
import { forRegistry } from '../harness/registry.ts';
import { until, within } from '../harness/wait.ts';

const lab = new Lab({ timeouts: 'real' });
const project = join(lab.dir, 'project');
// Next.js asks the registry for newer versions of itself, and tests talk to this machine only: nobody listens there.
const env = { ...lab.env, NEXT_TELEMETRY_DISABLED: '1', npm_config_registry: 'http://127.0.0.1:9' };

/** What Next.js 16 needs to start, and a route that answers with what a cluster and a store say. */
const files = {
  'package.json': '{ "name": "service", "private": true }',
  'app/layout.js': `
    export default ({ children }) => <html lang="en"><body>{children}</body></html>;`,
  'jobs.mjs': `
    export const add = async ({ a, b }) => a + b;`,
  'cluster.js': `
    import { join } from 'node:path';
    import { Cluster } from 'muster';
    const open = () => Cluster.local({ jobs: join(process.cwd(), 'jobs.mjs'), nodes: 1 });
    export const getCluster = () => (globalThis.cluster ??= open());`,
  'app/local/route.js': route(0),
  'app/started/route.js': `
    import { join } from 'node:path';
    import { Cluster } from 'muster';
    export const dynamic = 'force-dynamic';
    export async function GET() {
      const cluster = await (globalThis.started ??= Cluster.start(join(process.cwd(), 'jobs.mjs')));
      return Response.json(await cluster.jobs.add({ a: 1, b: 2 }));
    }`,
  'app/remote/route.js': `
    import { connect } from 'muster';
    export const dynamic = 'force-dynamic';
    export async function GET() {
      const cluster = await connect({ nodes: [process.env.NODE], secret: process.env.SECRET });
      try { return Response.json(await cluster.call('add', { a: 1, b: 2 })); } finally { await cluster.close(); }
    }`,
};

/** A route whose module has changed says so. */
function route(version: number): string {
  return `
    import { openStore } from 'muster/store';
    import { getCluster } from '../../cluster.js';
    export const dynamic = 'force-dynamic';
    export async function GET() {
      const cluster = await getCluster();
      const store = await openStore({ name: 'sums', connector: { kind: 'memory', name: 'memory' } });
      const sum = await store.put(await cluster.jobs.add({ a: 1, b: 2 }));
      try { return Response.json({ sum: await sum.get(), version: ${version} }); } finally { await store.close(); }
    }`;
}

beforeAll(async () => {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(join(project, name, '..'), { recursive: true });
    writeFileSync(join(project, name), text);
  }
  const npm = (...words: string[]): Promise<{ stdout: string }> =>
    promisify(execFile)('npm', words, { cwd: project, env: { ...process.env, ...lab.env, ...forRegistry } });
  const folder = join(lab.dir, 'package');
  copyPackage(folder);
  const { stdout } = await npm('pack', '--ignore-scripts', '--silent', '--pack-destination', lab.dir, folder);
  const packages = ['next@16.5.3', 'react@19.3.1', 'react-dom@19.3.1', join(lab.dir, stdout.trim())];
  await npm('install', '--no-audit', '--no-fund', '--ignore-scripts', ...packages);
}, 1_800_000);
afterAll(() => lab.close());

function next(command: string, more: NodeJS.ProcessEnv = {}, ...args: string[]): Child {
  const words = ['node_modules/next/dist/bin/next', command, ...args];
  const all = { ...env, ...more };
  return spawnNode(words, { cwd: project, env: all });
}

/** Starts the service; resolves with a function that asks a route of it. */
async function serve(
  command: 'start' | 'dev',
  more: NodeJS.ProcessEnv = {},
): Promise<{ service: Child; ask: (path: string) => Promise<unknown> }> {
  const port = await freePort();
  const service = next(command, more, '-H', '127.0.0.1', '-p', String(port));
  await until('the service listens', () => service.output.includes('Ready in'), 60_000);
  const ask = async (path: string): Promise<unknown> => {
    const answer = await fetch(`http://127.0.0.1:${port}/${path}`);
    return answer.ok ? answer.json() : `${answer.status}: ${service.errors}`;
  };
  return { service, ask };
}

/** Stops the service, and waits until nothing of it is left. */
async function stop(service: Child): Promise<void> {
  service.signal('SIGTERM');
  await within('the service has ended', 30_000, service.ended);
  const others = lab.workers.map(({ pid }) => pid);
  await until('nothing of the service is left', () =>
    processesWith(lab.mark).every(({ pid, parent }) => others.includes(pid) || others.includes(parent)),
  );
}

it('Next.js: a service that was built without settings calls a cluster of its own, and others', async () => {
  const build = next('build');
  const { code } = await within('the service is built', 600_000, build.ended);
  expect(code, build.output + build.errors).toBe(0);
  const { address } = await lab.node('remote', { jobs: join(project, 'jobs.mjs') });
  const { service, ask } = await serve('start', { NODE: address, SECRET: lab.secret });
  expect(await ask('remote')).toBe(3);
  expect(await ask('started')).toBe(3);
  expect(await ask('local')).toEqual({ sum: 3, version: 0 });
  await stop(service);
});

it('Next.js: the development server keeps one cluster and one guardian, however often a route changes', async () => {
  const { service, ask } = await serve('dev');
  for (const version of [1, 2, 3]) {
    writeFileSync(join(project, 'app/local/route.js'), route(version));
    await until('the route has changed', async () => JSON.stringify(await ask('local')).includes(`:${version}}`));
  }
  const counted = ['guardian/main.js', 'node-main.js'].map(
    (name) => processesWith(lab.mark).filter(({ command }) => command.includes(name)).length,
  );
  expect(counted).toEqual([1, 1]);
  await stop(service);
});
