// npm start, npm test, npm run test:long, check, docs, bench, pack, sim, chaos, soak, differ, fuzz and model on a machine that has nothing but Node and npm:
// installs what is missing, builds what has changed, then runs. Written in plain JavaScript on Node's own modules, since nothing else may be there yet.
import { spawn, spawnSync } from 'node:child_process';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  rmdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createHash } from 'node:crypto';
import { constants } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { npm, tool } from './tools.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));
const [task = 'start', ...args] = process.argv.slice(2);

/** On Windows only a terminal sends signals, and one that is passed on would end a process at once. */
const isFromTerminal = (signal) => process.platform === 'win32' || (signal === 'SIGINT' && process.stdin.isTTY);

const signals = ['SIGTERM', 'SIGINT', 'SIGHUP'];

/** Runs a command, in the workspace's root unless told otherwise; a failure ends this process with the same code. */
async function run(command, words, { quiet = false, env = {}, cwd = root } = {}) {
  const stdio = quiet ? ['ignore', 'pipe', 'pipe'] : 'inherit';
  // Whoever ends this process means what it runs, which cleans up and is waited for. Ctrl-C goes to all of a terminal's
  // processes: passed on as well, it would come twice, which means "at once" to some.
  const passOn = (signal) => isFromTerminal(signal) || child.kill(signal);
  for (const name of signals) process.on(name, passOn);
  const child = spawn(command, words, { cwd, stdio, env: { ...process.env, ...env } });
  const output = [];
  for (const stream of [child.stdout, child.stderr]) stream?.on('data', (chunk) => output.push(chunk));
  const { code, signal, error } = await new Promise((resolve) => {
    child.once('error', (failure) => resolve({ error: failure }));
    child.once('close', (status, by) => resolve({ code: status, signal: by }));
  });
  for (const name of signals) process.off(name, passOn);
  if (code === 0) return;
  process.stderr.write(Buffer.concat(output));
  if (error) console.error(`${command}: ${error.message}`);
  process.exit(code ?? (signal ? 128 + constants.signals[signal] : 1));
}

function checkNode() {
  const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
  if (major > 22 || (major === 22 && minor >= 3) || (major === 20 && minor >= 19)) return;
  console.error(`Muster needs Node 20.19 or newer, but not 21 to 22.2; this is ${process.version}.`);
  process.exit(1);
}

const hashOf = (value) => createHash('sha256').update(JSON.stringify(value)).digest('hex');

/** The places of the packages that a folder's package.json names as its workspaces. */
function workspacesIn(folder, { workspaces = [] }) {
  const inside = (parent) =>
    existsSync(folder + parent) ? readdirSync(folder + parent).map((name) => join(parent, name)) : [];
  const places = workspaces.flatMap((place) => (place.endsWith('/*') ? inside(dirname(place)) : place));
  return places.filter((place) => existsSync(join(folder, place, 'package.json')));
}

/** Hashes of what the packages in a folder and its lockfile ask for, and of what is installed. */
function stateOf(folder) {
  const read = (file) => (existsSync(folder + file) ? readFileSync(folder + file, 'utf8') : '{}');
  const parsed = (file) => {
    try {
      return JSON.parse(read(file));
    } catch (error) {
      console.error(`${folder}${file} is no JSON; does it have a conflict? ${error.message}`);
      return process.exit(1);
    }
  };
  const lock = read('package-lock.json');
  // An interrupted npm leaves other versions than its list says.
  const versions = Object.keys(parsed('package-lock.json').packages ?? {})
    .filter((place) => place.includes('node_modules'))
    .map((place) => /"version": *"(.*?)"/.exec(read(`${place}/package.json`))?.[1]);
  const asked = ['', ...workspacesIn(folder, parsed('package.json'))]
    .map((place) => Object.entries(parsed(join(place, 'package.json'))))
    .flatMap((fields) => fields.filter(([key]) => /^name$|dependencies|overrides/i.test(key)));
  return { wanted: hashOf([asked, lock]), installed: hashOf([read('node_modules/.package-lock.json'), versions]) };
}

const everything = ['--include=dev'];
/** The demo depends on the tools that bundle it. The last flag leaves out the clients of servers, which are optional peers. */
const forDemo = ['--omit=dev', '--workspace=apps/demo', '--legacy-peer-deps'];

/** Installs once for each state, and again if that changes meanwhile. A complete installation serves for a part too. */
async function install({ folder = root, what = 'dependencies', part = everything }) {
  const mark = `${folder}node_modules/.muster-installed`;
  for (;;) {
    const { wanted, installed } = stateOf(folder);
    const enough = [part, everything].map((words) => wanted + installed + words.join());
    if (existsSync(mark) && enough.includes(readFileSync(mark, 'utf8'))) return;
    console.error(`Installing ${what} …`);
    // npm would keep what an interrupted run has left, since the workspace has the name of one of its packages. The mark goes first.
    for (const old of [mark, dirname(mark)]) rmSync(old, { recursive: true, force: true, maxRetries: 5 });
    // What the workspace's own scripts would do comes next, and no dependency needs one.
    await run(...npm('ci', ...part, '--no-audit', '--no-fund', '--ignore-scripts'), {
      quiet: true,
      cwd: folder,
    });
    writeFileSync(mark, wanted + stateOf(folder).installed + part.join());
  }
}

/** Whether Git answers for this workspace. For an archive, the repository of a folder above may. */
function isTracked() {
  const { status, stdout } = spawnSync('git', ['rev-parse', '--show-prefix'], { cwd: root, encoding: 'utf8' });
  return status === 0 && stdout.trim() === '';
}

/** Asks Git for files of the workspace. None without Git. */
function listed(...which) {
  const words = ['ls-files', '-z', ...which];
  const { stdout } = spawnSync('git', words, { cwd: root, encoding: 'utf8', maxBuffer: Infinity });
  return (stdout ?? '').split('\0').filter(Boolean);
}

/** nx does not see a file that an ignore file names, even if it is tracked. Returns the options for nx. */
function optionsForHidden() {
  // The guards of the cache need Git.
  if (!isTracked()) return ['--skip-nx-cache'];
  const rules = ['standard', 'per-directory=.ignore', 'per-directory=.nxignore'];
  const [hidden] = rules.flatMap((rule) => listed('--cached', '--ignored', `--exclude-${rule}`));
  if (hidden === undefined) return [];
  console.error(
    `The tracked file ${hidden} is ignored, so the cache is off and checks fail. Remove its rule from .ignore, .nxignore or the ignore files of Git.`,
  );
  if (task === 'check' || (task === 'build' && process.env.CI)) process.exit(1);
  return ['--skip-nx-cache'];
}

/** When each file of the workspace was last changed, without those that Git ignores. */
function changeTimes() {
  const files = listed('--cached', '--others', '--exclude-standard');
  // A file that is moved into place keeps its mtime.
  const timeOf = (file) => statSync(join(root, file), { throwIfNoEntry: false })?.ctimeMs;
  return Object.fromEntries(files.map((file) => [file, timeOf(file)]));
}

function changedSince(before) {
  const after = changeTimes();
  return Object.keys({ ...before, ...after }).find((file) => before[file] !== after[file]);
}

/** Empty while the cache can be trusted. From the start of nx until its results were checked, it has the times of all files. */
const cacheMark = `${root}.nx/cache/whole`;

/** nx lists its results apart from their files. If only the files were removed, it reports a hit and restores nothing. */
function isCacheTrusted() {
  try {
    const unchecked = readFileSync(cacheMark, 'utf8');
    return unchecked === '' || changedSince(JSON.parse(unchecked)) === undefined;
  } catch {
    return false;
  }
}

function emptyCache() {
  // First, in case this is interrupted.
  rmSync(cacheMark, { force: true });
  rmSync(`${root}.nx`, { recursive: true, force: true, maxRetries: 5 });
}

/**
 * nx reads the files once, at its start. So it keeps what a step has made of a later edit as the result of the earlier text, and would
 * bring that back whenever the edit is undone.
 */
function forgetIfChanged(before) {
  const changed = changedSince(before);
  if (changed === undefined) return void (existsSync(cacheMark) && writeFileSync(cacheMark, ''));
  emptyCache();
  console.error(
    `${changed} changed while nx ran, so its results may be wrong. Its cache is emptied; run the command again. Git must ignore a file that takes its output.`,
  );
  // These tasks have no other result.
  if (['check', 'pack', 'build'].includes(task)) process.exitCode ||= 1;
}

/** Without .git, as in an archive, nx obeys the ignore files of the folders above, and hangs if they hide everything. */
function markRoot() {
  if (existsSync(`${root}.git`)) return;
  mkdirSync(`${root}.git`);
  process.once('exit', () => readdirSync(`${root}.git`).length === 0 && rmdirSync(`${root}.git`));
}

/** By default Git escapes names that are not ASCII, and nx then finds no package for them. */
function plainPaths() {
  const count = Number(process.env.GIT_CONFIG_COUNT ?? 0);
  return {
    GIT_CONFIG_COUNT: String(count + 1),
    [`GIT_CONFIG_KEY_${count}`]: 'core.quotePath',
    [`GIT_CONFIG_VALUE_${count}`]: 'false',
  };
}

/** The daemon of nx would outlive this process. */
async function nx(words, { quiet = true } = {}) {
  // Otherwise nx forces colours on its tasks, and each Node warns of the contradiction.
  const colours = process.env.NO_COLOR === undefined ? {} : { FORCE_COLOR: '0' };
  // Its own plugins would each get a process.
  const env = { NX_DAEMON: 'false', NX_TUI: 'false', NX_ISOLATE_PLUGINS: 'false', ...colours, ...plainPaths() };
  const options = optionsForHidden();
  if (!isCacheTrusted()) emptyCache();
  // nx keeps the hash of a file while its time of change has the same second, and so misses that another file was moved there.
  rmSync(`${root}.nx/workspace-data/nx_files.nxt`, { force: true });
  const before = changeTimes();
  mkdirSync(dirname(cacheMark), { recursive: true });
  writeFileSync(cacheMark, JSON.stringify(before));
  markRoot();
  const forget = () => forgetIfChanged(before);
  // A failure or Ctrl-C ends this process, but the steps before it are cached.
  process.once('exit', forget);
  await run(...tool('nx', ...words, ...options, '--outputStyle=static'), { quiet, env });
  process.off('exit', forget);
  forget();
}

/** Node finds a part's built entries only inside its folder. So each part links to lib/, for the tests and the demo that import it by name. */
function linkParts() {
  const described = JSON.parse(readFileSync(`${root}package.json`, 'utf8'));
  for (const folder of workspacesIn(root, described).filter((place) => !/^(apps|test)\b/.test(place))) {
    const link = join(root, folder, 'lib');
    if (lstatSync(link, { throwIfNoEntry: false }) === undefined) symlinkSync('../../lib', link, 'junction');
  }
}

/** Builds what the task needs. Most need no declarations, and nx would take longer to start than the bundler takes. */
async function build() {
  // These ask nx themselves, or read the sources.
  if (['check', 'pack', 'model'].includes(task)) return;
  if (['build', 'prepare', 'docs', 'test:full', 'test:long'].includes(task)) {
    // The tests of released builds run only on Linux.
    const released = task.startsWith('test:') && process.platform === 'linux' ? ['released'] : [];
    await nx(['run-many', '-t', ['build', ...released].join()]);
  } else await run(process.execPath, ['scripts/build/bundle.mjs']);
}

/** Checks the packages that differ from origin/main and those that use them; all, if there is nothing to compare with. */
function check() {
  const hasBase = spawnSync('git', ['merge-base', 'origin/main', 'HEAD'], { cwd: root }).status === 0;
  const which = hasBase && isTracked() ? 'affected' : 'run-many';
  const all = ['build', 'types', 'lint', 'test', 'unused', 'pages'];
  const lists = args.join(' ').matchAll(/(?:^| )(?:-t|--targets?)[ =](.+?)(?= -|$)/g);
  const targets = [...lists].flatMap(([, list]) => list.split(/[ ,]/));
  // nx would succeed without a task, also if it got two lists.
  const unknown = targets.find((name) => ![...all, 'pack', 'released', 'native'].includes(name));
  if (unknown === undefined)
    return nx([which, ...(targets.length > 0 ? [] : ['-t', all.join()]), ...args], { quiet: false });
  console.error(`There is no step "${unknown}"; there are ${all.join(', ')}, pack, released and native.`);
  return process.exit(2);
}

async function pack() {
  await nx(['run', 'workspace:pack']);
  const [packed] = readdirSync(`${root}dist`).filter((file) => /^muster-\d/.test(file));
  console.log(`npm install ${join(root, 'dist', packed)}`);
}

/** Random programs against the model of a feature. They are a unit test, which takes its options from the environment. */
function model() {
  const options = Object.fromEntries(['minutes', 'seed', 'programs', 'on'].map((name) => [name, { type: 'string' }]));
  const { values, positionals } = parseArgs({ args, options, allowPositionals: true });
  const known = readdirSync(`${root}features`).filter((name) => existsSync(`${root}features/${name}/test/model`));
  const name = positionals.join(' ');
  if (known.includes(name))
    return run(...tool('vitest', 'run', `features/${name}/test/model`), {
      env: { MUSTER_MODEL: JSON.stringify(values) },
    });
  console.error(`There is no model "${name}"; name one of ${known.join(', ')}.`);
  return process.exit(2);
}

/** Runs these projects of vitest.config.ts. */
const testProjects = (...names) => run(...tool('vitest', 'run', ...names.map((name) => `--project=${name}`), ...args));

checkNode();
// As npm does for its scripts, for those who call this one directly.
process.env.PATH = `${join(root, 'node_modules/.bin')}${delimiter}${process.env.PATH}`;
// Debian puts some servers where only root looks for programs.
if (process.platform === 'linux') process.env.PATH += ':/usr/sbin';
// npm 10 prepares a package that it packs even if it was told to ignore scripts: then everything is built already, and may be in use.
const { npm_command: command, npm_config_ignore_scripts: ignored } = process.env;
if (task === 'prepare' && command === 'pack' && ignored === 'true') process.exit(0);
// For tests of this script: even a cached build replaces the files that other tests are using.
const isBuilt = process.env.MUSTER_BUILT !== undefined;
// The tests that need them run only on Linux.
if (task === 'extras' || (task.startsWith('test:') && process.platform === 'linux' && !isBuilt))
  await install({ folder: `${root}test/extras/`, what: 'what only the full tests need' });
if (task === 'extras') process.exit(0);
// npm has installed what there is before it calls for the package.
if (task !== 'prepare' && !isBuilt) await install({ part: task === 'start' ? forDemo : everything });
if (task === 'install') process.exit(0);
if (task === 'docs') await install({ folder: `${root}scripts/site/`, what: 'the tools that build the site' });
// Node reads these authorities whenever a process starts, which takes longer than all else that it does then, and nothing from here
// on asks anybody beyond this machine. But benchmarks install what they compare with, and long tests give them back to npm.
if (process.env.NODE_EXTRA_CA_CERTS) process.env.REGISTRY_CA_CERTS = process.env.NODE_EXTRA_CA_CERTS;
if (task !== 'bench') delete process.env.NODE_EXTRA_CA_CERTS;
linkParts();
if (!isBuilt) await build();
// Files that the user names are named from where npm was called.
if (task === 'start')
  await run(process.execPath, [`${root}apps/demo/dist/main.js`, ...args], { cwd: process.env.INIT_CWD });
else if (task === 'test') await testProjects('unit', 'smoke');
else if (task === 'test:full') await testProjects('unit-full', 'e2e', 'browser');
else if (task === 'test:long') await run(...tool('vitest', 'run', '--config=vitest.long.config.ts', ...args));
else if (task === 'check') await check();
else if (task === 'pack') await pack();
else if (task === 'build' || task === 'prepare')
  console.error(process.exitCode ? 'The build may be wrong.' : 'Everything is installed and built.');
else if (task === 'docs') await run(process.execPath, ['scripts/site/main.mjs', ...args]);
else if (task === 'bench') await run(process.execPath, ['test/bench/main.mjs', ...args]);
else if (task === 'sim')
  await run(process.execPath, ['--conditions=@muster/failpoints', 'lib/testkit/bin/muster-sim.js', ...args]);
else if (task === 'chaos' || task === 'soak')
  await run(
    process.execPath,
    [`${root}lib/testkit/bin/muster-chaos.js`, ...(task === 'soak' ? ['--soak'] : []), ...args],
    {
      cwd: process.env.INIT_CWD,
    },
  );
else if (task === 'differ') await run(process.execPath, ['lib/testkit/bin/muster-differ.js', ...args]);
else if (task === 'fuzz') await run(process.execPath, ['test/fuzz/main.mjs', ...args]);
else if (task === 'model') await model();
else {
  console.error(
    `There is no task "${task}"; there are start, test, test:full, test:long, check, install, extras, build, docs, bench, pack, sim, chaos, soak, differ, fuzz and model.`,
  );
  process.exit(2);
}
