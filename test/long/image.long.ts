// Builds deploy/Dockerfile with buildah. The base image is made of this machine's Node, so that no image is downloaded.
import { lacks } from '@muster/rigs/servers';
import { Child } from '@muster/testkit/chaos';
import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { cpSync, mkdirSync, readdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, expect, it, onTestFinished } from 'vitest';
// @ts-expect-error -- plain JavaScript, which npm runs on a machine that has nothing else yet
import { copyPackage } from '../../scripts/build/manifest.mjs';
import { Lab } from '../harness/lab.ts';
import { blocksOf, readPage, root } from '../harness/pages.ts';
import { forRegistry } from '../harness/registry.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ timeouts: 'real' });
afterAll(() => lab.close());

const project = join(lab.dir, 'project');
const base = join(lab.dir, 'base');
const storage = ['--storage-driver=vfs', `--root=${join(lab.dir, 'images')}`, `--runroot=${join(lab.dir, 'run')}`];
const env = { ...process.env, ...lab.env, ...forRegistry, BUILDAH_ISOLATION: 'chroot' };

async function run(command: string, ...words: string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(command, words, { cwd: project, env });
  return stdout.trim();
}

const buildah = (...words: string[]): Promise<string> => run('buildah', ...storage, ...words);

/** A project with Muster's tarball. What npm downloads for it goes into the cache of the base image. */
async function writeProject(): Promise<void> {
  cpSync(join(root, 'deploy'), join(project, 'deploy'), { recursive: true });
  writeFileSync(join(project, 'package.json'), '{ "name": "shop" }');
  writeFileSync(
    join(project, 'jobs.mjs'),
    `import { readFileSync } from 'node:fs';
    export const look = async () => [process.getuid(), readFileSync('next/prices.txt', 'utf8')];`,
  );
  const tarball = await run('npm', 'pack', '--ignore-scripts', '--silent', copyPackage(join(lab.dir, 'package')));
  await run('npm', 'install', '--no-audit', '--package-lock-only', `./${tarball}`);
  await run('npm', 'ci', '--no-audit', '--omit=dev', `--cache=${join(base, 'cache')}`);
}

/** Runs the guides' commands that write keys and secrets into the project. Returns the names that they have made. */
async function writeSecrets(): Promise<string[]> {
  const before = readdirSync(project);
  const setUp = blocksOf('docs/guides/kubernetes.md').flatMap(({ language, code }) => (language === 'sh' ? code : []));
  const others = ['change-the-secret', 'look-into-a-cluster'].map((name) => readPage(`docs/guides/${name}.md`));
  const script = [
    ...setUp.filter((line) => !/^(?:kubectl|docker) /.test(line)),
    ...(others.join('').match(/^ +\(?umask 077;.*/gm) ?? []),
    'echo password | muster dashboard login ann --role operator >> logins',
  ];
  await run('sh', '-ec', `PATH="$PWD/node_modules/.bin:$PATH"\n${script.join('\n')}`);
  return readdirSync(project).filter((name) => !before.includes(name));
}

async function makeBaseImage(): Promise<void> {
  const pathOf = async (name: string): Promise<string> => realpathSync(await run('sh', '-c', `command -v ${name}`));
  const copy = (from: string, to: string): void => cpSync(from, join(base, to), { recursive: true, dereference: true });
  for (const name of ['node', 'sh', 'env', 'mkdir', 'chown']) {
    const path = await pathOf(name);
    copy(path, `usr/bin/${name}`);
    for (const [library] of (await run('ldd', path)).matchAll(/\/\S+/g)) copy(library, library);
  }
  copy(dirname(dirname(await pathOf('npm'))), 'usr/lib/npm');
  symlinkSync('../lib/npm/bin/npm-cli.js', join(base, 'usr/bin/npm'));
  symlinkSync('usr/bin', join(base, 'bin'));
  await run('mkdir', '-m', '1777', join(base, 'tmp'));
  const container = await buildah('from', 'scratch');
  await buildah('copy', container, base, '/');
  const registry = await run('npm', 'config', 'get', 'registry');
  const variables = ['PATH=/usr/bin', 'npm_config_cache=/cache', 'npm_config_offline=true'];
  await buildah('config', ...[...variables, `npm_config_registry=${registry}`].map((one) => `--env=${one}`), container);
  await buildah('commit', '--rm', container, 'node:24');
  await buildah('tag', 'node:24', 'node:24-slim');
}

it.skipIf(lacks('buildah'))(
  'The image of deploy/Dockerfile runs jobs as an ordinary user, and has no key or secret of the guides',
  { timeout: 900_000 },
  async () => {
    await writeProject();
    const secrets = await writeSecrets();
    expect(secrets).toEqual(expect.arrayContaining(['secret', 'new', 'certs', 'store.json', 'observer.key']));
    // A file of this name is a secret, but a folder is not.
    mkdirSync(join(project, 'next'));
    writeFileSync(join(project, 'next/prices.txt'), 'tea 3');
    await makeBaseImage();
    await buildah('build', '--pull-never', '-f', 'deploy/Dockerfile', '-t', 'jobs', '.');

    const container = await buildah('from', '--pull-never', 'jobs');
    const inside = await buildah('mount', container);
    expect(readdirSync(join(inside, 'srv/app')).filter((name) => secrets.includes(name))).toEqual([]);
    expect(readdirSync(join(inside, 'srv/app/deploy'))).not.toContain('.env');

    const entrypoint = await buildah('inspect', '--format={{range .OCIv1.Config.Entrypoint}}{{.}} {{end}}', container);
    const flags = '--id a --secret - --listen ws://127.0.0.1:0 --directory .';
    const started = spawn('buildah', [...storage, 'run', container, '--', ...`${entrypoint} ${flags}`.split(' ')], {
      env,
    });
    const node = new Child(started);
    onTestFinished(async () => {
      node.signal('SIGTERM');
      await node.ended;
    });
    const secret = randomBytes(32).toString('base64');
    started.stdin.end(secret);
    await until('the node is ready', () => /ws:\/\/\S+/.test(node.output) || node.ending !== undefined, 120_000);
    const [address = node.errors] = /ws:\/\/[\d.:]+/.exec(node.output) ?? [];
    const cluster = await lab.cluster([address], { secret });
    expect(await cluster.call('look', 0)).toEqual([1_000, 'tea 3']);
    await cluster.close();
  },
);
