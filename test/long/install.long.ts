import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { root } from '../harness/pages.ts';

const lab = new Lab();
afterAll(() => lab.close());

const program = `
import { Cluster } from 'muster';
import { openStore } from 'muster/store';
const cluster = await Cluster.local({ jobs: new URL('./jobs.mjs', import.meta.url), nodes: 1 });
console.log(await cluster.jobs.add({ a: 1, b: 2 }), typeof openStore);
await cluster.close();`;

it('npm installs the package from a Git URL, with everything that a program and a node need', async () => {
  const project = join(lab.dir, 'project');
  mkdirSync(project);
  writeFileSync(join(project, 'jobs.mjs'), 'export const add = async ({ a, b }) => a + b;');
  writeFileSync(join(project, 'main.mjs'), program);
  const run = async (command: string, ...words: string[]): Promise<string> =>
    (await promisify(execFile)(command, words, { cwd: project, env: { ...process.env, ...lab.env } })).stdout;
  await run('npm', 'install', '--no-audit', '--no-fund', `git+${pathToFileURL(root).href}`);
  expect(await run(process.execPath, 'main.mjs')).toBe('3 function\n');
  expect(await run(join(project, 'node_modules/.bin/muster-worker'), '--help')).toContain('muster-worker');
});
