import { build, stop as stopEsbuild } from 'esbuild';
import { randomBytes } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
// @ts-expect-error -- plain JavaScript, which npm runs on a machine that has nothing else yet
import { copyPackage } from '../../scripts/build/manifest.mjs';
import { Lab } from '../harness/lab.ts';
import { copyPrograms, firstPrograms, root } from '../harness/pages.ts';
import type { Platform, System } from '../harness/systems.ts';
import { lacksSystem, openSystem, ownNpm } from '../harness/systems.ts';

/** Linux imitates both. The real ones test themselves. */
const isImitated = process.platform === 'linux';
const platforms = (['darwin', 'win32'] as Platform[]).filter((one) => isImitated || one === process.platform);

const fixtures = join(root, 'test/fixtures/systems');
const descriptionOf = (folder: string) =>
  JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8')) as { version: string; scripts: object };

/** Makes a project that has installed the tarball with the npm of the system. */
async function install(system: System, platform: Platform, dir: string): Promise<string> {
  const [project, packed] = [join(system.home, 'a project'), join(dir, 'package')];
  copyPackage(packed);
  mkdirSync(project);
  writeFileSync(join(project, 'package.json'), '{ "scripts": { "help": "muster --help && muster-worker --help" } }');
  const npm = ownNpm(dir);
  await npm(project, 'pack', packed);
  // This fills the cache, from which the system's npm installs. The imitation of macOS needs the addons of Linux.
  const cache = (await npm(project, 'config', 'get', 'cache', '--silent')).trim();
  const options = [`--os=${platform === 'win32' ? platform : process.platform}`, '--no-audit', '--ignore-scripts'];
  const wanted = [`muster-${descriptionOf('.').version}.tgz`, `lmdb@${descriptionOf('node_modules/lmdb').version}`];
  await npm(project, 'install', '--omit-lockfile-registry-resolved=false', '--prefer-offline', ...options, ...wanted);
  rmSync(join(project, 'node_modules'), { recursive: true });
  await system.npm(project, 'ci', '--offline', '--cache', system.pathOf(cache), ...options);
  if (isImitated && platform === 'win32') await helpLmdb(join(project, 'node_modules'));
  return project;
}

/** Puts wine-lmdb.mjs, which says why, before the package. */
async function helpLmdb(modules: string): Promise<void> {
  const folder = join(modules, 'lmdb');
  renameSync(folder, join(modules, 'lmdb-itself'));
  mkdirSync(folder);
  writeFileSync(join(folder, 'package.json'), '{ "exports": "./index.mjs" }');
  cpSync(join(fixtures, 'wine-lmdb.mjs'), join(folder, 'index.mjs'));
  await (await import('lmdb')).open({ path: join(folder, 'empty.mdb') }).close();
}

for (const platform of platforms)
  describe.skipIf(lacksSystem(platform))(`On ${platform}${isImitated ? ', imitated' : ''}`, () => {
    let [dir, project] = ['', ''];
    let system: System;

    beforeAll(async () => {
      dir = realpathSync.native(mkdtempSync(join(tmpdir(), 'muster-')));
      system = await openSystem(platform, dir);
      project = await install(system, platform, dir);
      copyPrograms('docs/guides/run-from-a-terminal.md', project);
      // The project has no tsx.
      await build({ entryPoints: [join(project, 'backup.ts')], outfile: join(project, 'backup.mjs') });
      await stopEsbuild();
      cpSync(fixtures, project, { recursive: true });
      writeFileSync(join(project, 'secret'), randomBytes(32).toString('hex'), { mode: 0o600 });
    }, 900_000);
    afterAll(async () => {
      await system?.close();
      rmSync(dir, { recursive: true, force: true, maxRetries: 10 });
    });

    const expectCase = async (file: string, name: string): Promise<void> =>
      expect(await system.node(project, file, name)).toContain(`${platform} passed`);

    it('npm finds the commands of the tarball', async () => {
      expect(existsSync(join(project, 'node_modules/.bin', platform === 'win32' ? 'muster.cmd' : 'muster'))).toBe(true);
      // The cmd.exe of Wine stops in the middle of npm's batch files.
      if (isImitated && platform === 'win32') return;
      expect(await system.npm(project, 'run', '--silent', 'help')).toMatch(/muster [^]*muster-worker/);
    });

    it('the first programs print what their pages say', async () => {
      const own = join(project, 'readme');
      mkdirSync(own);
      for (const { page, file, prints } of firstPrograms()) {
        copyPrograms(page, own);
        expect(await system.node(own, file)).toContain(`${prints.join('\n')}\n`);
      }
    });

    it.each([
      ['a stream has all its rows, in order', 'stream'],
      ['a cancelled busy loop dies with its child behind a shell', 'cancel'],
      ['a killed service leaves no job', 'service'],
      ['a killed service on Cluster.start leaves no job, and keeps its queue', 'embedded'],
      ['a killed executor and a killed agent leave no job', 'agent'],
      ['muster dev loads a module again when it is saved', 'dev'],
      ['muster run executes a run, and muster runs lists it', 'run'],
      ['commands list, reload and drain a node, and make certificates', 'commands'],
      ['a durable actor has its state after a crash', 'durable'],
    ])('%s', (_, name) => expectCase('cases.mjs', name));

    it.each([
      ['an object server has its name alone, and can be killed and stopped', 'objects'],
      ['a file store flushes, finds damage, and keeps similar names apart', 'files'],
      ['logs survive a kill, and lock their directory', 'logs'],
      ['a run logs what its programs print', 'output'],
    ])('%s', (_, name) => expectCase('storage.mjs', name));

    it.runIf(isImitated)('a service calls a job on a Linux node', async () => {
      const lab = new Lab({ spares: 0, timeouts: 'real' });
      try {
        const { address } = await lab.node('linux', { jobs: join(project, 'jobs.mjs') });
        const own = join(project, 'remote');
        mkdirSync(own);
        cpSync(lab.secretFile, join(own, 'secret'));
        expect(await system.node(own, '../service.mjs', address, 'add', '{"a":1,"b":2}')).toContain(`${platform} 3`);
      } finally {
        await lab.close();
      }
    });

    it('trees of processes are listed, measured and killed', async () => {
      const output = await system.node(root, 'test/fixtures/processes/check.mjs');
      expect(output).toMatch(/^ok /m);
      expect(output).not.toContain('not checked');
    });

    it('npm start plays the demo, and leaves nothing', async () => {
      // DuckDB reads the file, and the repository has its addon only for Linux.
      const data = isImitated ? [] : ['--data', 'test/fixtures/systems/few.ndjson', '--key', 'sku'];
      const output = await system.npm(root, 'start', '--', ...data, '--nodes', '2', '--jobs', '2');
      // The repository has the addon of lmdb only for Linux.
      expect(output).toContain(isImitated && platform === 'win32' ? 'This part is left out' : 'All were done');
      expect(output).toContain('none of it is left');
    });

    const triesGit = !isImitated || (platform === 'darwin' && !process.env['CI']);
    it.runIf(triesGit)('a project that has installed from the Git URL runs a job', async () => {
      const own = join(system.home, 'from-git');
      mkdirSync(own);
      copyPrograms('packages/muster/README.md', own);
      await system.npm(
        own,
        'install',
        '--prefer-offline',
        '--no-audit',
        '--prefix',
        own,
        `git+${pathToFileURL(root).href}`,
      );
      expect(await system.node(own, 'local.mjs')).toMatch(/^3$/m);
    });

    // The real systems run all unit tests.
    it.runIf(isImitated)('the suites of the interface to the system pass', async () => {
      const options = ['--reporter=dot', '--maxWorkers=1', '--no-cache'];
      const output = await system.node(root, 'node_modules/vitest/vitest.mjs', 'run', ...options, 'base/src/os/');
      expect(output).toMatch(/Tests +\d+ passed/);
    });
  });
