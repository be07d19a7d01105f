// Makes the one package that people install, `muster`, of the packages in this workspace: their built files in lib/, which name each other by
// their places instead of by the packages' names. The workspace's own package.json describes it, so that npm can install it from
// a Git URL as well; `packageOf` says how that has to look, and a test compares them.
import { execFileSync } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import { cpSync, existsSync, mkdirSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, posix, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import { inAscii } from './ascii.mjs';
import { npm } from './tools.mjs';
import { addTracedFiles } from './traced.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));
const names = [
  'muster',
  'store',
  'worker',
  'coordinator',
  'rexi',
  'testkit',
  'log',
  'stream',
  'engine',
  'batch',
  'queue',
  'metrics',
  'dashboard',
  'backends',
  'own-actor',
  'base',
];
/** Entries that only the workspace uses. */
const internal = new Set([
  './store/core',
  './testkit',
  './stream/topics',
  './batch/operator',
  './queue/runner',
  './queue/client',
  './metrics/server',
  './metrics/testing',
]);

const readJson = (path) => JSON.parse(readFileSync(join(root, path), 'utf8'));
/** The one that nodes announce. The packages of the workspace have none of their own. */
const [, version] =
  /const version = '(.+)'/.exec(readFileSync(join(root, 'packages/rexi/src/capabilities.ts'), 'utf8')) ?? [];
const descriptions = new Map(names.map((name) => [name, readJson(`packages/${name}/package.json`)]));

/**
 * msgpackr is a part of the package. As a dependency it would bring msgpackr-extract, whose install script npm and pnpm warn of. These are
 * the compiled files of that addon, and what chooses among them. None of them has a script.
 */
const nativeStrings = {
  ...Object.fromEntries(
    ['darwin-arm64', 'darwin-x64', 'linux-arm', 'linux-arm64', 'linux-x64', 'win32-x64'].map((system) => [
      `@msgpackr-extract/msgpackr-extract-${system}`,
      readJson('package.json').overrides['msgpackr-extract'],
    ]),
  ),
  'node-gyp-build-optional-packages': '5.2.2',
};

/** Takes the place of msgpackr's main module, which is imported only for its addon. If that is missing, the import fails, and may. */
const loadsAddon = `import { setExtractor } from './unpack.js';
const { createRequire } = process.getBuiltinModule('node:module');
const load = createRequire(import.meta.url ?? 'file:///');
const folder = load('node:path').dirname(load.resolve('./addon/package.json'));
if (process.env.MSGPACKR_NATIVE_ACCELERATION_DISABLED?.toLowerCase() !== 'true')
  setExtractor(load('node-gyp-build-optional-packages')(folder).extractStrings);
`;

/** Runs before any other code of the package, which would fail at its first module of Node. Lines stay where they are. */
const needsNode = `try { process.getBuiltinModule("node:util"); } catch (cause) { throw new Error(${JSON.stringify(
  "Muster needs Node 20.19 or newer, and cannot run in an edge runtime or a browser. Import it only in code that runs on Node (in Next.js: runtime = 'nodejs').",
)}, { cause }); } `;

function includeMsgpackr(write) {
  // npm puts it beside the package if others of the workspace want another version.
  const folders = ['packages/rexi', '.'].map((place) => join(root, place, 'node_modules/msgpackr'));
  const folder = folders.find(existsSync);
  const textOf = (file) => readFileSync(join(folder, file), 'utf8');
  for (const file of ['unpack.js', 'LICENSE']) write(`./lib/msgpackr/${file}`, textOf(file));
  // Its own entry for `msgpackr/pack` has both classes too.
  write('./lib/msgpackr/pack.js', `${textOf('pack.js')}\nexport { Unpackr };\n`);
  write('./lib/msgpackr/index.js', loadsAddon);
  write('./lib/msgpackr/addon/package.json', '{ "name": "msgpackr-extract" }\n');
}

/** Bundlers follow the plain `require`. */
function includeCommonJs(write) {
  write('./lib/sandbox.cjs', readFileSync(join(root, 'packages/muster/src/sandbox.cjs'), 'utf8'));
  for (const { entry, types, code } of entries()) {
    if (entry === undefined || types === undefined) continue;
    const name = posix.basename(code);
    write(
      handingOver(code),
      `const { isSandbox, load } = require('${posix.relative(posix.dirname(code), './lib/sandbox.cjs')}');\n` +
        `module.exports = isSandbox ? load(__dirname + '/${name}') : require('./${name}');\n`,
    );
  }
}

/** `./dist/index.js` of a package, from the root of the one that is made. */
const inLib = (name, file) => file.replace('./dist/', `./lib/${name}/`);
/** What a CommonJS module is told of the types: the same list of names, below a package.json that calls them CommonJS. */
const forRequire = (file) => file.replace('./lib/', './lib/types/');
/** The entry for a `require` that may not know ES modules, as that of Jest. */
const handingOver = (file) => file.replace(/\.js$/, '.cjs');

/**
 * How users import an entry: `./http`, `./store/file`. Undefined: they cannot. If an entry has another one named `public` below it, they
 * get that in its place.
 */
function entryOf(name, path) {
  // The package `queue` has the first entry, nodes start the second, and the demo uses the third.
  if (name === 'muster') return ['./queue', './runner', './node-process'].includes(path) ? undefined : path;
  const description = descriptions.get(name);
  if (description.private || `${path}/public` in description.exports) return undefined;
  const entry = `./${name}${path.slice(1).replace(/\/public$/, '')}`;
  return internal.has(entry) ? undefined : entry;
}

function* entries() {
  for (const [name, { exports }] of descriptions)
    for (const [path, to] of Object.entries(exports)) {
      const entry = entryOf(name, path);
      const [types, code] = [to.types, to.default ?? to].map((file) => file && inLib(name, file));
      yield { id: `${descriptions.get(name).name}${path.slice(1)}`, entry, types, code };
    }
}

/** The entries that a running service or its jobs may import, and the program of a node. */
function inProduction() {
  const others = /^\.\/(muster|dashboard|vite|nitro|next)$|testing|testkit/;
  const used = [...entries()].filter(({ entry }) => entry !== undefined && !others.test(entry));
  return [...used.map(({ code }) => code), './lib/worker/bin/muster-worker.js'];
}

/** What the workspace's package.json has to say of the package. */
export function packageOf() {
  const shown = [...entries()].filter(({ entry }) => entry !== undefined);
  const typed = shown.filter(({ types }) => types !== undefined);
  const outside = Object.entries(merged('dependencies')).filter(
    ([name]) => !name.startsWith('@muster/') && name !== 'msgpackr',
  );
  const byName = (list) => Object.fromEntries(list.toSorted(([a], [b]) => (a < b ? -1 : 1)));
  return {
    version,
    files: ['lib'],
    // Yarn keeps packages in archives otherwise, from which Node can start no process.
    preferUnplugged: true,
    main: './lib/muster/index.js',
    types: './lib/muster/index.d.ts',
    exports: Object.fromEntries(
      shown.map(({ entry, types, code }) => [
        entry,
        types === undefined
          ? code
          : {
              require: { types: forRequire(types), 'module-sync': code, default: handingOver(code) },
              types,
              default: code,
            },
      ]),
    ),
    // For compilers that do not read `exports`.
    typesVersions: {
      '*': Object.fromEntries(
        typed.filter(({ entry }) => entry !== '.').map(({ entry, types }) => [entry.slice(2), [types]]),
      ),
    },
    bin: Object.fromEntries(
      // The package `muster` comes first, and has the last word.
      [...descriptions]
        .toReversed()
        .flatMap(([name, { bin = {} }]) => Object.entries(bin).map(([command, file]) => [command, inLib(name, file)])),
    ),
    dependencies: byName(outside),
    optionalDependencies: { ...merged('optionalDependencies'), ...nativeStrings },
    peerDependencies: merged('peerDependencies'),
    peerDependenciesMeta: merged('peerDependenciesMeta'),
  };
}

/** One field of all packages. Users get one version of each dependency, so the packages must agree. */
function merged(field) {
  const all = {};
  for (const [name, description] of descriptions)
    for (const [key, value] of Object.entries(description[field] ?? {})) {
      if (key in all && !isDeepStrictEqual(all[key], value))
        throw new Error(
          `In ${field}, packages/${name} has ${key} as ${JSON.stringify(value)}, and another package as ${JSON.stringify(all[key])}. Make them the same.`,
        );
      all[key] = value;
    }
  return all;
}

/** Where a module of a package, or one of its own `#imports`, is in lib/. */
function places() {
  const found = new Map([...entries()].map(({ id, code }) => [id, code]));
  for (const [name, { imports = {} }] of descriptions)
    for (const [id, to] of Object.entries(imports)) found.set(id, found.get(to.default) ?? inLib(name, to.default));
  return found.set('msgpackr', './lib/msgpackr/index.js').set('msgpackr/pack', './lib/msgpackr/pack.js');
}

/** Writes lib/ below `to`. */
export function assemble(to = root) {
  const write = (path, text) => {
    mkdirSync(dirname(join(to, path)), { recursive: true });
    writeFileSync(join(to, path), path.endsWith('.js') ? inAscii(text) : text);
  };
  rmSync(join(to, 'lib'), { recursive: true, force: true });
  const modules = places();
  const peers = Object.keys(packageOf().peerDependencies).join('|');
  const [declarations, code] = [new Map(), new Map()];
  for (const name of names) {
    for (const file of readdirSync(join(root, 'packages', name, 'dist'), { recursive: true, encoding: 'utf8' })) {
      if (!/\.(c?js|d\.ts)$/.test(file)) continue;
      const here = `./lib/${name}/${file.replaceAll(sep, '/')}`;
      const text = readFileSync(join(root, 'packages', name, 'dist', file), 'utf8');
      const placed = optional(text, here, peers)
        .replace(/(["'])(@muster\/[a-z/-]+|#[a-z]+|msgpackr(?:\/pack)?)\1/g, (whole, quote, id) => {
          const there = modules.get(id);
          if (there === undefined) throw new Error(`${here} imports ${id}, which no package exports.`);
          const path = posix.relative(posix.dirname(here), there);
          return `${quote}${path.startsWith('.') ? path : `./${path}`}${quote}`;
        })
        .replace(/\n\/\/# sourceMappingURL=\S+\s*$/, '\n');
      // Declarations name each other with the endings of their sources, which are not there.
      if (file.endsWith('.d.ts')) declarations.set(here, placed.replace(/(["'])(\.[^"'\n]+)\.ts\1/g, '$1$2.js$1'));
      else code.set(here, placed);
    }
  }
  code.set('./lib/base/index.js', needsNode + code.get('./lib/base/index.js'));
  const built = new Map(marked(code));
  addTracedFiles(built, inProduction());
  for (const [file, text] of built) write(file, text);
  for (const [file, text] of Object.entries(bundled(declarations))) write(file, text);
  write('./lib/types/package.json', '{ "type": "commonjs" }\n');
  includeMsgpackr(write);
  includeCommonJs(write);
}

/**
 * Lets files check that they are of the same build as those that were loaded before: entries, what is imported late, and what needs `base`
 * anyway. Reapers and watchdogs load none of them.
 */
function* marked(code) {
  const hash = createHash('sha256');
  for (const file of [...code.keys()].toSorted((a, b) => (a < b ? -1 : 1))) hash.update(code.get(file));
  const build = `${version}+${hash.digest('hex').slice(0, 12)}`;
  const late = new Set(places().values());
  for (const [file, text] of code)
    for (const [, path] of text.matchAll(/\bimport\(["'](\.[^"']+)/g))
      late.add(`./${posix.join(posix.dirname(file), path)}`);
  for (const [file, text] of code) {
    const base = posix.relative(posix.dirname(file), './lib/base/index.js');
    const checks = !file.startsWith('./lib/base/') && (late.has(file) || text.includes(base));
    // Lines stay where they are.
    const check = `import { ofBuild as __ofBuild } from "${base}"; __ofBuild("${build}"); `;
    yield [file, checks ? text.replace(/^(#!.*\n)?/, `$1${check}`) : text];
  }
}

/** Copies the assembled package to a folder, and returns that. Only a Git URL needs the script `prepare`; in a file, npm would warn of it. */
export function copyPackage(to) {
  for (const name of ['lib', 'README.md', 'LICENSE']) cpSync(join(root, name), join(to, name), { recursive: true });
  const description = { ...readJson('package.json'), scripts: undefined };
  writeFileSync(join(to, 'package.json'), `${JSON.stringify(description, undefined, 2)}\n`);
  return to;
}

/** Bundlers report a module that they cannot find as an error, unless its import is in a `try`. */
function optional(text, here, peers) {
  const caught = text.replace(
    new RegExp(`\\(\\) => (import\\(["'](?:${peers})["']\\))`, 'g'),
    'async () => { try { return await $1; } catch (error) { throw error; } }',
  );
  const [other] = new RegExp(`(?<!await )import\\(["'](?:${peers})["']\\)`).exec(caught) ?? [];
  if (other !== undefined && here.endsWith('.js'))
    throw new Error(`${here} has ${other}, which should be () => ${other}.`);
  return caught;
}

/** The declarations as few files. Bundling takes seconds, and many tests assemble the package, so the last result is kept. */
function bundled(declarations) {
  const typed = [...entries()].flatMap(({ entry, types }) => (entry && types) ?? []);
  const input = JSON.stringify({ files: Object.fromEntries(declarations), entries: typed });
  const script = join(root, 'scripts/declarations.mjs');
  const hash = createHash('sha256').update(input);
  for (const file of [script, join(root, 'package-lock.json')]) hash.update(readFileSync(file));
  const [key, cache] = [hash.digest('hex'), join(root, 'node_modules/.cache/muster-declarations')];
  const kept = existsSync(cache) ? readFileSync(cache, 'utf8') : '';
  if (kept.startsWith(key)) return JSON.parse(kept.slice(key.length));
  const output = execFileSync(process.execPath, [script], { input, encoding: 'utf8', maxBuffer: Infinity });
  // Other processes may read it meanwhile.
  const draft = `${cache}-${randomUUID()}`;
  mkdirSync(dirname(cache), { recursive: true });
  writeFileSync(draft, key + output);
  renameSync(draft, cache);
  return JSON.parse(output);
}

/** The fields of the workspace's package.json that no longer agree with the packages. */
export function staleFields() {
  const described = readJson('package.json');
  return Object.entries(packageOf()).flatMap(([key, value]) => (isDeepStrictEqual(described[key], value) ? [] : key));
}

// `npm run fix` brings the workspace's package.json up to date, and the lockfile with it.
if (process.argv[1] === fileURLToPath(import.meta.url) && staleFields().length > 0) {
  writeFileSync(
    join(root, 'package.json'),
    `${JSON.stringify({ ...readJson('package.json'), ...packageOf() }, undefined, 2)}\n`,
  );
  execFileSync(...npm('install', '--package-lock-only', '--ignore-scripts'), { cwd: root, stdio: 'inherit' });
}
