import { execFile, execFileSync, spawnSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { promisify } from 'node:util';
import { root } from './root.ts';
import { skipsFor } from './skips.ts';

/** A build whose nodes and services can be started. */
export interface Build {
  readonly name: string;
  /** The file of its `muster-worker`, of its module `muster`, and of the last release's jobs beside its packages. */
  readonly worker: string;
  readonly muster: string;
  readonly jobs: string;
}

export const cache: string = join(root, 'node_modules/.cache/muster-released');
const packages =
  'base backends own-actor rexi metrics store log stream queue worker batch coordinator engine dashboard testkit muster'.split(
    ' ',
  );

/** The release that must work beside this build: 0.6.0. */
export const lastRelease = '8f9dd76';
const jobs = join(root, 'test/released', lastRelease, 'jobs.mjs');

/** What is checked out here. */
export const ownBuild: Build = {
  name: 'this build',
  worker: join(root, 'lib/muster/node/bin/muster-worker.js'),
  muster: join(root, 'lib/muster/index.js'),
  jobs,
};

/** Whether a released commit cannot be built here. Then the tests that need it are skipped. */
export function lacksRelease(commit: string): boolean {
  const isHere =
    existsSync(join(cache, commit)) ||
    spawnSync('git', ['cat-file', '-e', `${commit}^{tree}`], { cwd: root }).status === 0;
  return skipsFor(
    !isHere && `The release ${commit} is missing: install Git, and run git fetch --unshallow in a clone.`,
  );
}

/** Builds the last release from the history, with the tools that are installed here. What was built once is kept. */
export async function releasedBuild(): Promise<Build> {
  const folder = join(cache, lastRelease);
  if (!existsSync(folder)) await build(lastRelease, folder, packages);
  // Beside its own packages, where the jobs find what they import.
  const copy = join(folder, 'jobs.mjs');
  if (!existsSync(copy)) copyFileSync(jobs, copy);
  return buildIn(folder, lastRelease, copy);
}

/** Builds some packages of a released commit, with those that they depend on among them. @returns the folder that has them */
export async function releasedPackages(commit: string, names: readonly string[]): Promise<string> {
  const folder = join(cache, [commit, ...names].join('-'));
  if (!existsSync(folder)) await build(commit, folder, names);
  return join(folder, 'packages');
}

function buildIn(folder: string, name: string, jobsFile: string): Build {
  const dist = join(folder, 'packages/muster/dist');
  return { name, worker: join(dist, 'bin/muster-worker.js'), muster: join(dist, 'index.js'), jobs: jobsFile };
}

async function build(commit: string, folder: string, names: readonly string[]): Promise<void> {
  mkdirSync(cache, { recursive: true });
  const fresh = mkdtempSync(join(cache, 'new-'));
  try {
    const files = execFileSync('git', ['archive', commit, 'packages', 'scripts', 'tsconfig*.json'], {
      cwd: root,
      maxBuffer: 2 ** 28,
    });
    execFileSync('tar', ['-x', '-C', fresh], { input: files });
    linkDependencies(fresh, names);
    await bundle(names.map((name) => join(fresh, 'packages', name)));
    renameSync(fresh, folder);
  } catch (error) {
    rmSync(fresh, { recursive: true, force: true });
    if (!existsSync(folder)) throw error; // Else somebody else was faster.
  }
}

/** Its own packages, and those of others as they are installed here. */
function linkDependencies(folder: string, names: readonly string[]): void {
  const [from, to] = [join(root, 'node_modules'), join(folder, 'node_modules')];
  mkdirSync(join(to, '@muster'), { recursive: true });
  for (const name of readdirSync(from))
    if (!/^(\..*|muster|@muster)$/.test(name)) symlinkSync(relative(to, join(from, name)), join(to, name));
  symlinkSync('../packages/muster', join(to, 'muster'));
  for (const name of names) symlinkSync(`../../packages/${name}`, join(to, '@muster', name));
}

/** The first step of a package needs those before it. Later steps need all: the guardian's program would silently lack one that is not built yet. */
async function bundle(folders: readonly string[]): Promise<void> {
  for (const folder of folders) declare(folder);
  const steps = folders.map(stepsOf);
  for (const step of steps.flatMap((all) => all.slice(0, 1))) await step();
  for (const step of steps.flatMap((all) => all.slice(1))) await step();
}

/** Modules without their types: to the bundler, a declaration is the sign that a module belongs to the build. */
function declare(folder: string): void {
  for (const file of readdirSync(join(folder, 'src'), { recursive: true, encoding: 'utf8' })) {
    if (!file.endsWith('.ts') || /\.test(-d)?\.ts$|testing/.test(file)) continue;
    const declaration = join(folder, 'dist', file.replace(/ts$/, 'd.ts'));
    mkdirSync(dirname(declaration), { recursive: true });
    writeFileSync(declaration, '');
  }
}

/** What the package's build runs, without the compiler. */
function stepsOf(folder: string): (() => Promise<unknown>)[] {
  const { scripts } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as { scripts: { build: string } };
  const steps = scripts.build.split(/(?:^| && )node /).filter((step) => /^\S+\/(bundle|program|page)\.mjs/.test(step));
  return steps.map((words) => () => promisify(execFile)(process.execPath, words.split(' '), { cwd: folder }));
}
