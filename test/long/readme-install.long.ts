import { freePort } from '@muster/rigs/servers';
import { Child } from '@muster/testkit/chaos';
import { execFile, spawn } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { blocksOf, copyPrograms, root, shownIn } from '../harness/pages.ts';
import { forRegistry } from '../harness/registry.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab();
afterAll(() => lab.close());

/** Only the port differs from the page, since 8080 may be taken. readme-chaos.long.ts runs the other block of commands. */
it("The README's commands install Muster and make a thumbnail, and its programs run in that project", async () => {
  const PORT = String(await freePort());
  const env = { ...process.env, ...lab.env, ...forRegistry, PORT, MUSTER_BUILT: '1' };
  const run = async (line: string, cwd: string): Promise<string> =>
    (await promisify(execFile)('sh', ['-c', line.replace('8080', PORT)], { cwd, env })).stdout;
  const { code = [] } = blocksOf('README.md').find(({ language }) => language === 'sh') ?? {};
  const [pack = '', enter = '', install = '', serve = '', request = '', ...others] = code;
  expect(others).toEqual([]);

  await run(pack, root);
  const [repository, own] = [join(lab.dir, 'muster'), join(lab.dir, 'own')];
  mkdirSync(repository);
  symlinkSync(join(root, 'dist'), join(repository, 'dist'));
  await run(enter, repository);
  copyPrograms('README.md', own);
  copyFileSync(join(root, 'examples/thumbnails/photos/hills.jpg'), join(own, 'photo.jpg'));
  await run(install, own);

  const server = new Child(spawn(`exec ${serve}`, { cwd: own, env, shell: true }));
  onTestFinished(() => void server.signal('SIGKILL'));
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
    expect(await run(`node ${file}`, own)).toBe(`${prints.join('\n')}\n`);
}, 600_000);
