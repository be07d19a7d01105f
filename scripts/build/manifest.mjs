// The workspace's own package.json describes the package that users install, so that npm can install it from a Git URL as well.
// `packageOf` says how it has to look, and a test compares them.
import { execFileSync } from 'node:child_process';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import { npm } from '../tools.mjs';
import { builtFrom, commands, failpoints, parts, published, readJson, root, version } from './entries.mjs';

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

export const typesOf = (source) => builtFrom(source).replace(/js$/, 'd.ts');
/** What a CommonJS module is told of the types: the same list of names, below a package.json that calls them CommonJS. */
export const forRequire = (file) => file.replace('./lib/', './lib/types/');
/** The entry for a `require` that may not know ES modules, as that of Jest. */
export const handingOver = (file) => file.replace(/\.js$/, '.cjs');

const mapValues = (object, change) =>
  Object.fromEntries(Object.entries(object).map(([key, value]) => [key, change(value)]));

function conditionsOf(source) {
  const code = builtFrom(source);
  const types = typesOf(source);
  return {
    require: { types: forRequire(types), 'module-sync': code, default: handingOver(code) },
    types,
    default: code,
  };
}

/** What the workspace's package.json has to say of the package. */
export function packageOf() {
  const libraries = Object.entries(merged('dependencies'))
    .filter(([name]) => !/^(@muster\/.+|muster|msgpackr)$/.test(name))
    .toSorted(([a], [b]) => (a < b ? -1 : 1));
  const subpaths = Object.entries(published).filter(([path]) => path !== '.');
  return {
    version,
    files: ['lib'],
    // Yarn keeps packages in archives otherwise, from which Node can start no process.
    preferUnplugged: true,
    main: builtFrom(published['.']),
    types: typesOf(published['.']),
    exports: {
      ...mapValues(published, conditionsOf),
      './muster': builtFrom(commands.muster),
      './muster-worker': builtFrom(commands['muster-worker']),
    },
    imports: mapValues(failpoints, (folder) => ({
      '@muster/failpoints': builtFrom(`${folder}/on.ts`),
      default: builtFrom(`${folder}/off.ts`),
    })),
    // For compilers that do not read `exports`.
    typesVersions: { '*': Object.fromEntries(subpaths.map(([path, source]) => [path.slice(2), [typesOf(source)]])) },
    bin: mapValues(commands, builtFrom),
    dependencies: Object.fromEntries(libraries),
    optionalDependencies: { ...merged('optionalDependencies'), ...nativeStrings },
    peerDependencies: merged('peerDependencies'),
    peerDependenciesMeta: merged('peerDependenciesMeta'),
  };
}

/** One field of all parts. Users get one version of each dependency, so the parts must agree. */
function merged(field) {
  const all = {};
  for (const [folder, description] of parts)
    for (const [key, value] of Object.entries(description[field] ?? {})) {
      if (key in all && !isDeepStrictEqual(all[key], value))
        throw new Error(
          `In ${field}, ${folder} has ${key} as ${JSON.stringify(value)}, and another part as ${JSON.stringify(all[key])}. Make them the same.`,
        );
      all[key] = value;
    }
  return all;
}

/** Copies the built package to a folder, and returns that. Only a Git URL needs the script `prepare`; in a file, npm would warn of it. */
export function copyPackage(to) {
  for (const name of ['lib', 'README.md', 'LICENSE']) cpSync(join(root, name), join(to, name), { recursive: true });
  const description = { ...readJson('package.json'), scripts: undefined };
  writeFileSync(join(to, 'package.json'), `${JSON.stringify(description, undefined, 2)}\n`);
  return to;
}

/** The fields of the workspace's package.json that no longer agree with the parts. */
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
