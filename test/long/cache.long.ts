import { testFolder } from '@muster/rigs/cleanup';
import { processesWith } from '@muster/testkit/chaos';
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, rmSync, statSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { lacks } from '@muster/rigs/servers';
import { root } from '../harness/root.ts';
import { until } from '../harness/wait.ts';

/** A workspace with our script and one cached step, which copies its source. Before that, the step does what `EDIT` says. */
const files = {
  '.gitignore': 'node_modules\n.nx\ndist\n',
  'package.json': '{ "name": "workspace" }',
  'nx.json': JSON.stringify({ analytics: false, neverConnectToCloud: true, cacheDirectory: '.nx/cache' }),
  'project.json': JSON.stringify({
    name: 'workspace',
    targets: { pack: { command: 'node step.cjs', cache: true, outputs: ['{projectRoot}/dist'] } },
  }),
  'source.txt': 'first',
  'step.cjs': `const fs = require('node:fs');
    if (process.env.UNDO) fs.renameSync('source.txt', '.nx/backup');
    if (process.env.EDIT) fs.writeFileSync('source.txt', process.env.EDIT);
    if (process.env.KILL) process.kill(Number(fs.readFileSync('.nx/pid')), 'SIGKILL');
    fs.mkdirSync('dist', { recursive: true });
    fs.writeFileSync('dist/muster-1', fs.readFileSync('source.txt'));
    if (process.env.UNDO) fs.renameSync('.nx/backup', 'source.txt');
    fs.writeFileSync('dist/id', String(Math.random()));`,
};

describe.skipIf(lacks('git'))('The cache of nx', () => {
  it('forgets what a step has made of a file that changed meanwhile, also after a kill, keeps other results, sees a change that keeps the time of a file or is ignored, and makes anew what was removed from it', async () => {
    const cwd = testFolder('muster-cache-');
    for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
    for (const name of ['scripts/run.mjs', 'scripts/tools.mjs']) cpSync(join(root, name), join(cwd, name));
    mkdirSync(join(cwd, 'node_modules'));
    symlinkSync(join(root, 'node_modules/nx'), join(cwd, 'node_modules/nx'));
    execFileSync('git', ['init', '--quiet'], { cwd });
    const pack = (more = {}): { made: string; id: string; said: string } => {
      // Nothing of the run that has started this test may reach that nx.
      const env = { PATH: process.env['PATH'], MUSTER_BUILT: '1', ...more };
      const script = `mkdir -p .nx; echo $$ > .nx/pid; exec '${process.execPath}' scripts/run.mjs pack`;
      const { status, stderr } = spawnSync('/bin/sh', ['-c', script], {
        cwd,
        env,
        encoding: 'utf8',
      });
      expect(status, stderr).toBe('KILL' in more ? null : 'EDIT' in more ? 1 : 0);
      const read = (name: string): string => readFileSync(join(cwd, 'dist', name), 'utf8');
      return { made: read('muster-1'), id: read('id'), said: stderr };
    };

    const disturbed = pack({ EDIT: 'second' });
    writeFileSync(join(cwd, 'source.txt'), 'first');
    const undone = pack();
    expect([disturbed.made, undone.made]).toEqual(['second', 'first']);
    expect(disturbed.said).toContain('source.txt changed while nx ran');
    expect(pack()).toEqual(undone);
    // Our script is killed before it can look, and nx goes on.
    writeFileSync(join(cwd, 'source.txt'), 'before the kill');
    pack({ EDIT: 'an edit', KILL: cwd });
    await until('nx has ended', () => processesWith(`KILL=${cwd}`).length === 0);
    expect(readFileSync(join(cwd, 'dist/muster-1'), 'utf8')).toBe('an edit');
    writeFileSync(join(cwd, 'source.txt'), 'before the kill');
    expect(pack().made).toBe('before the kill');
    writeFileSync(join(cwd, 'source.txt'), 'moved back');
    expect([pack({ EDIT: 'an edit', UNDO: '1' }).made, pack().made]).toEqual(['an edit', 'moved back']);
    // As after git mv in a fresh clone, whose files have the same time.
    const { atime, mtime } = statSync(join(cwd, 'source.txt'));
    writeFileSync(join(cwd, 'source.txt'), 'third');
    utimesSync(join(cwd, 'source.txt'), atime, mtime);
    expect(pack().made).toBe('third');
    for (const folder of ['.nx/cache', 'dist']) rmSync(join(cwd, folder), { recursive: true });
    expect(pack().made).toBe('third');
    execFileSync('git', ['add', 'source.txt'], { cwd });
    writeFileSync(join(cwd, '.ignore'), 'source.txt');
    pack();
    writeFileSync(join(cwd, 'source.txt'), 'fourth');
    expect(pack()).toMatchObject({ made: 'fourth', said: expect.stringContaining('source.txt is ignored') });
  });
});

it('The installation is repeated if the lockfile changes while npm installs, or if there is a new package', () => {
  const cwd = testFolder('muster-install-');
  for (const name of ['scripts/run.mjs', 'scripts/tools.mjs']) cpSync(join(root, name), join(cwd, name));
  writeFileSync(join(cwd, 'package.json'), '{ "workspaces": ["packages/*"] }');
  writeFileSync(join(cwd, 'package-lock.json'), '1');
  const npm = `const fs = require('node:fs');
    fs.mkdirSync('node_modules', { recursive: true });
    fs.appendFileSync('installed', fs.readFileSync('package-lock.json'));
    fs.writeFileSync('package-lock.json', '2');`;
  writeFileSync(join(cwd, 'npm-cli.js'), npm);
  const install = (): string => {
    execFileSync(process.execPath, ['scripts/run.mjs', 'install'], {
      cwd,
      env: { npm_execpath: join(cwd, 'npm-cli.js') },
      stdio: 'pipe',
    });
    return readFileSync(join(cwd, 'installed'), 'utf8');
  };
  expect([install(), install()]).toEqual(['12', '12']);
  mkdirSync(join(cwd, 'packages/new'), { recursive: true });
  writeFileSync(join(cwd, 'packages/new/package.json'), '{ "name": "new" }');
  expect(install()).toBe('122');
});

it('npm start installs only what the demo needs, another task completes that, and npm start then keeps all', () => {
  const cwd = testFolder('muster-install-');
  for (const name of ['scripts/run.mjs', 'scripts/tools.mjs']) cpSync(join(root, name), join(cwd, name));
  mkdirSync(join(cwd, 'apps/demo/dist'), { recursive: true });
  mkdirSync(join(cwd, 'scripts/build'));
  for (const name of ['scripts/build/bundle.mjs', 'apps/demo/dist/main.js']) writeFileSync(join(cwd, name), '');
  writeFileSync(join(cwd, 'package.json'), '{}');
  const npm = `const fs = require('node:fs');
    fs.mkdirSync('node_modules');
    fs.appendFileSync('installed', process.argv[3] + ' ');`;
  writeFileSync(join(cwd, 'npm-cli.js'), npm);
  const env = { npm_execpath: join(cwd, 'npm-cli.js') };
  for (const task of ['start', 'start', 'install', 'start'])
    execFileSync(process.execPath, ['scripts/run.mjs', task], { cwd, env, stdio: 'pipe' });
  expect(readFileSync(join(cwd, 'installed'), 'utf8')).toBe('--omit=dev --include=dev ');
});

it('The surroundings of cached tests tell which of two programs with one name is found', () => {
  const dir = testFolder('muster-path-');
  for (const version of ['old', 'newer']) {
    mkdirSync(join(dir, version));
    writeFileSync(join(dir, version, 'server'), version);
  }
  const printed = (...versions: string[]): string => {
    const env = { PATH: versions.map((version) => join(dir, version)).join(delimiter) };
    return execFileSync(process.execPath, [join(root, 'scripts/surroundings.mjs')], { env, encoding: 'utf8' });
  };
  expect(printed('old', 'newer')).toBe(printed('old'));
  expect(printed('newer', 'old')).not.toBe(printed('old'));
});
