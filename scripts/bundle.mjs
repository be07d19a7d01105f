// Joins a package's modules into few files, so that a process of a node starts sooner. The package's build calls it
// in the package's directory. It writes no declarations: the compiler adds them afterwards. What entries share stays one instance.
//
//   node ../../scripts/bundle.mjs [MODULE …] [--together MODULE[,MODULE …]] …
//
// MODULEs of src/ can be imported by their path as well, as tests do. What those need that are named behind --together becomes one file, first
// come, first served: to find and open a file costs a process that starts more than to read some code that it does not need.
//
// A package may have an entry `core` with a part of its exports. A file that needs no others imports that, so its process loads less.
// --flat names an entry that no user sees, and makes one file of it and all that it needs.
// --source ENTRY=MODULE builds an entry from a module in another place, so that a released path stays.
// --inline names an entry of another package that becomes a part of this one. No other package may depend on its state.
import { existsSync, mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { isAbsolute, posix, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { rolldown } from 'rolldown';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    together: { type: 'string', multiple: true, default: [] },
    source: { type: 'string', default: '' },
    flat: { type: 'string' },
    inline: { type: 'string', multiple: true, default: [] },
  },
});
const description = JSON.parse(readFileSync('package.json', 'utf8'));
const { bin, exports, imports } = description;

/** Every path in a value of the package's description that names a built file. */
function* built(value) {
  if (typeof value === 'string' && /^\.\/dist\/.*\.js$/.test(value)) yield value.slice('./dist/'.length, -'.js'.length);
  else if (typeof value === 'object' && value !== null) for (const part of Object.values(value)) yield* built(part);
}

/** How a module names another one that it starts by its place. */
const byPlace = /new URL\('(\.[^']+)\.js', import\.meta\.url\)/g;

/** Where a module uses its own place; messages may name it as well. */
const used = /(new URL\("[^"]+", |\b(?:fileURLToPath|createRequire|take|folderOf)\()import\.meta\.url([,)])/g;

/** Modules that others start by their place. */
function* started() {
  for (const file of readdirSync('src', { recursive: true, encoding: 'utf8' })) {
    if (!file.endsWith('.ts') || file.endsWith('.test.ts')) continue;
    for (const [, other] of readFileSync(`src/${file}`, 'utf8').matchAll(byPlace)) yield beside(file, other);
  }
}

/** Paths become parts of URLs, also on Windows. */
const slashed = (path) => path.replaceAll(sep, '/');
const isSource = (id, module) => slashed(relative('src', id)) === `${module}.ts`;
const beside = (file, other) => posix.join(posix.dirname(slashed(file)), other);
const pathFrom = (file, other) => posix.relative(posix.dirname(file), other).replace(/^(?!\.)/, './');

/** Whatever file a module has become a part of, it finds what it starts. */
const places = {
  name: 'places',
  transform(code, id) {
    const file = relative('src', id);
    const named = code.replace(byPlace, (_, other) => `new URL("place:${beside(file, other)}.js", import.meta.url)`);
    return { code: named, map: null };
  },
  renderChunk(code, { fileName }) {
    const there = (_, place) => `"${posix.relative(posix.dirname(fileName), place)}"`;
    const placed = code.replace(/"place:([^"]+)"/g, there);
    // A CommonJS bundle of a service has no import.meta.url. It may load this all the same, and has to do without other files.
    return { code: placed.replace(used, '$1import.meta.url ?? "file:///"$2'), map: null };
  },
};

const imported = /^import \{ (.+) \} from "(.+)";$/gm;
const builtinAsDefault = /^import ([\w$]+)(?:, \{ (.+) \})? from "(node:.+)";$/gm;
const requiredAsWhole = (_, name, list = '', id) =>
  `const ${name} = process.getBuiltinModule("${id}"), { ${list.replaceAll(' as ', ': ')} } = ${name};`;
const namesIn = (list) => list.split(', ').map((name) => name.split(' as ')[0]);

/** The entry `core` of a package of ours, if it has all these names of the module `id`. Packages that this one needs are built before. */
async function coreWith(names, id) {
  const [name, folder] = /^@muster\/([a-z]+)/.exec(id) ?? [];
  if (name === undefined || !existsSync(`../${folder}/src/core.ts`)) return undefined;
  const [whole, core] = await Promise.all([import(id), import(`${name}/core`)]);
  return names.every((each) => each in core && core[each] === whole[each]) ? `${name}/core` : undefined;
}

/**
 * CommonJS packages that are reached through a small file that requires them. Node searches an imported CommonJS file for the names that
 * it exports, which takes three times as long as loading ws.
 */
const required = { ws: ['WebSocket', 'WebSocketServer'] };

/** Lets each import name the module that is the cheapest to load. Lines stay where they are. */
const shortcuts = {
  name: 'shortcuts',
  async renderChunk(code, { fileName }) {
    let short = code;
    for (const [line, list, id] of code.matchAll(imported)) {
      const other = await shortcut(list, id, fileName);
      short = short.replace(line, () => other);
    }
    return { code: short.replaceAll(builtinAsDefault, requiredAsWhole), map: null };
  },
};

async function shortcut(list, id, from) {
  // An import reads all exports of a module of Node, and so loads what is behind its getters.
  if (id.startsWith('node:')) return `const { ${list.replaceAll(' as ', ': ')} } = process.getBuiltinModule("${id}");`;
  const to = Object.hasOwn(required, id) ? requiring(id, from) : await coreWith(namesIn(list), id);
  return `import { ${list} } from "${to ?? id}";`;
}

/** Writes the file that requires a package, and returns its path from another built file. */
function requiring(id, from) {
  const lines = required[id].map((name) => `exports.${name} = require("${id}").${name};\n`);
  mkdirSync('dist/shared', { recursive: true });
  writeFileSync(`dist/shared/${id}.cjs`, lines.join(''));
  return pathFrom(from, `shared/${id}.cjs`);
}

/** A module that is imported late, and is a part of a larger file, gets a file that only forwards. Its importers skip that. */
const lateImports = {
  name: 'late-imports',
  generateBundle(_, files) {
    const chunks = Object.values(files).filter(({ type }) => type === 'chunk');
    for (const { fileName, code, isEntry } of chunks) {
      const [, list, target] = /^export \{ (.+) \} from "(.+)";\s*(?:\/\/.*\s*)?$/.exec(code) ?? [];
      if (isEntry || list === undefined) continue;
      const members = list.replaceAll(/([\w$]+)(?: as ([\w$]+))?/g, (_, from, name = from) => `${name}: file.${from}`);
      for (const chunk of chunks) {
        const importOf = (file) => `import("${pathFrom(chunk.fileName, file)}")`;
        const direct = `${importOf(beside(fileName, target))}.then((file) => ({ ${members} }))`;
        chunk.code = chunk.code.replaceAll(importOf(fileName), () => direct);
      }
      delete files[fileName];
      delete files[`${fileName}.map`];
    }
  },
};

const entries = new Set([...built({ bin, exports, imports }), ...started(), ...positionals]);
const { flat } = values;
entries.delete(flat);

/** The entry is the file of its group, which exports more than its source does. That saves a file that only forwards. */
const flatEntry = {
  name: 'flat-entry',
  buildStart() {
    if (flat) this.emitFile({ type: 'chunk', id: `src/${flat}.ts`, preserveSignature: 'allow-extension' });
  },
};

const [released, itsSource] = values.source.split('=');
const sourceOf = (entry) => `src/${entry === released ? itsSource : entry}.ts`;
const together = flat ? [flat, ...values.together] : values.together;
const unknown = [...entries, ...together.flatMap((list) => list.split(','))].find(
  (name) => !existsSync(sourceOf(name)),
);
if (unknown !== undefined)
  throw new Error(
    `The build of ${description.name} names ${unknown}, but there is no src/${unknown}.ts. If it has moved, use its new name.`,
  );
// nx caches whatever is left there.
rmSync('dist', { recursive: true, force: true });

const groups = together.map((list, at) => {
  const names = list.split(',');
  return {
    name: posix.basename(names[0]),
    priority: together.length - at,
    test: (id) => names.some((name) => isSource(id, name)),
  };
});
const inlined = new Set(values.inline.flatMap((id) => (id === 'p-queue' ? [id, 'p-timeout', 'eventemitter3'] : id)));
/** Its usual entry is CommonJS, for which the bundler would add a file of helpers. */
const eventEmitter = fileURLToPath(new URL('dist/eventemitter3.esm.js', import.meta.resolve('eventemitter3')));
const bundle = await rolldown({
  input: Object.fromEntries([...entries].map((entry) => [entry, sourceOf(entry)])),
  // Otherwise each file imports all packages that its own imports need, whole.
  treeshake: { moduleSideEffects: (id, isExternal) => (isExternal ? false : undefined) },
  // Other packages, and what the package's own `imports` choose between, are found when it runs; what the bundler itself
  // needs for newer syntax becomes a part of the bundle.
  external: (id) => !inlined.has(id) && !isAbsolute(id) && !/^(\.|src\/|\0|@oxc-project\/)/.test(id),
  resolve: { conditionNames: ['@muster/source'], alias: { eventemitter3: eventEmitter } },
  platform: 'node',
  transform: { target: 'es2022' },
  plugins: [flatEntry, places, shortcuts, lateImports],
});
const { output } = await bundle.write({
  dir: 'dist',
  sourcemap: true,
  // They are a fifth of what each process reads at its start, and editors take them from the types.
  comments: { jsdoc: false },
  entryFileNames: '[name].js',
  chunkFileNames: ({ moduleIds }) => (moduleIds.some((id) => isSource(id, flat)) ? `${flat}.js` : 'shared/[name].js'),
  codeSplitting: { groups },
});
if (output.some(({ facadeModuleId: id, fileName }) => id && isSource(id, flat) && fileName !== `${flat}.js`))
  throw new Error(`The bundler cannot make one file of the entry ${flat}. Use --together in place of --flat.`);

// The workspace has many more packages than users get.
const { dependencies, optionalDependencies, peerDependencies } = description;
const declared = { [description.name]: '', ...dependencies, ...optionalDependencies, ...peerDependencies };
const files = new Set(output.map(({ fileName }) => fileName));
for (const { imports: first = [], dynamicImports: later = [] } of output)
  for (const id of [...first, ...later]) {
    const [name] = /^(?:@[^/]+\/)?[^/]+/.exec(id);
    if (!files.has(id) && !isBuiltin(id) && !/^(#|\.|shared\/)/.test(id) && !(name in declared))
      throw new Error(
        `${description.name} imports ${id}, which users would not have. Add ${name} to its dependencies.`,
      );
  }
