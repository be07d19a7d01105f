import { freePort } from '@muster/rigs/servers';
import { Child } from '@muster/testkit/chaos';
import { execFile, spawn } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { blocksOf, copyPrograms, readPage, root, shownIn } from '../harness/pages.ts';
import { forRegistry, withNewest } from '../harness/registry.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab();
afterAll(() => lab.close());

const managers = [
  { name: 'npm', from: 'npm', add: 'npm install', node: 'node' },
  { name: 'pnpm', from: 'pnpm', add: 'pnpm add --allow-build=lmdb,msgpackr-extract', node: 'node' },
  { name: 'Yarn', from: '@yarnpkg/cli-dist', add: 'yarn add', node: 'yarn node' },
];

/** Only the port differs from the page, since 8080 may be taken. readme-chaos.long.ts runs the other block of commands. */
it.each(managers)(
  "With the newest $name, the README's commands install Muster and make a thumbnail, and its programs run",
  async ({ from, add, node }) => {
    for (const words of [add, node]) expect(readPage('README.md')).toContain(words);
    const PORT = String(await freePort());
    const folder = lab.beat();
    const env = {
      ...process.env,
      ...lab.env,
      ...forRegistry,
      ...(await withNewest(from, folder)),
      PORT,
      MUSTER_BUILT: '1',
    };
    const run = async (line: string, cwd: string): Promise<string> =>
      (await promisify(execFile)('sh', ['-c', line.replace('8080', PORT)], { cwd, env })).stdout;
    const { code = [] } = blocksOf('README.md').find(({ language }) => language === 'sh') ?? {};
    const [pack = '', enter = '', install = '', serve = '', request = '', ...others] = code;
    expect(others).toEqual([]);

    await run(pack, root);
    const [repository, own] = [join(folder, 'muster'), join(folder, 'own')];
    mkdirSync(repository);
    symlinkSync(join(root, 'dist'), join(repository, 'dist'));
    await run(enter, repository);
    copyPrograms('README.md', own);
    copyFileSync(join(root, 'examples/thumbnails/photos/hills.jpg'), join(own, 'photo.jpg'));
    await run(install.replace('npm install', add), own);

    const server = new Child(spawn(`exec ${serve.replace('node', node)}`, { cwd: own, env, shell: true }));
    onTestFinished(async () => {
      // Yarn passes this signal on.
      server.signal('SIGTERM');
      await server.gone('the server', 60_000);
    });
    await until(
      'curl gets an answer',
      () =>
        run(request, own).then(
          () => true,
          () => false,
        ),
      60_000,
    );
    expect(readFileSync(join(own, 'small.webp')).toString('latin1', 8, 12)).toBe('WEBP');
    for (const { file, prints } of shownIn('README.md'))
      expect(await run(`${node} ${file}`, own)).toBe(`${prints.join('\n')}\n`);
  },
  600_000,
);
