// Bundles all sources into lib/, the package that users install, and the demo into its dist/. entries.mjs says what is made.
// It checks no types, and writes no declarations.
import { mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { dirname, isAbsolute, join, posix } from 'node:path';
import { fileURLToPath } from 'node:url';
import { rolldown } from 'rolldown';
import { inAscii } from './ascii.mjs';
import { markBuild } from './build-marks.mjs';
import { chunksByModule } from './chunks.mjs';
import { embeddedTexts } from './embedded.mjs';
import { builtFrom, commands, failpoints, partEntries, parts, published, root, sourceOf } from './entries.mjs';
import { commonJsEntries, msgpackrFiles, wsFile } from './extra-files.mjs';
import { packageOf } from './manifest.mjs';
import { directLateImports, rewriteImports, withPlaces } from './rewrites.mjs';
import { addTracedFiles } from './traced.mjs';

/** How a module names a program that it starts. */
const byPlace = /new URL\('(\.[^']+)\.js', import\.meta\.url\)/g;
const placedBy = (source, path) => posix.join(posix.dirname(source), `${path}.ts`);

/** The programs that the sources of a folder start by their place. */
function startedIn(folder) {
  const sources = readdirSync(join(root, folder, 'src'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts') && !/\.test(-d)?\.ts$/.test(file))
    .map((file) => sourceOf(join(root, folder, 'src', file)));
  return sources.flatMap((source) => {
    const code = readFileSync(join(root, source), 'utf8');
    return Array.from(code.matchAll(byPlace), ([, path]) => placedBy(source, path));
  });
}

/** Marks the built file of each started program, since the chunk of the module that starts it is not known yet. */
const markPlaces = (built) => ({
  name: 'places',
  transform: {
    filter: { code: 'import.meta.url' },
    handler(code, id) {
      const marked = (_, path) => `new URL("place:${built(placedBy(sourceOf(id), path))}", import.meta.url)`;
      return code.replace(byPlace, marked);
    },
  },
});

/** Six files would slow each start. The usual entry of eventemitter3 is CommonJS, for which the bundler would add a file of helpers. */
const inlined = ['p-queue', 'p-timeout', 'eventemitter3'];
const eventemitter3 = fileURLToPath(new URL('dist/eventemitter3.esm.js', import.meta.resolve('eventemitter3')));

const isFile = (id) => isAbsolute(id) || /^(\.|\0|@oxc-project\/)/.test(id);
const isPart = (id) => /^(muster$|muster\/|@muster\/)/.test(id);
const partSources = new Set(partEntries.map(({ source }) => source));

const common = { cwd: root, platform: 'node', transform: { target: 'es2022' } };

/** Entries that export the names of their sources, and no others. */
const strictEntries = (sources) => ({
  name: 'entries',
  buildStart() {
    for (const source of sources) {
      const fileName = builtFrom(source).slice('./lib/'.length);
      this.emitFile({ type: 'chunk', id: join(root, source), fileName, preserveSignature: 'strict' });
    }
  },
});

function bundlerOf(entries) {
  return rolldown({
    ...common,
    input: [],
    // The chunks below need this. Each entry overrides it.
    preserveEntrySignatures: 'allow-extension',
    external: (id) => !isFile(id) && !isPart(id) && !inlined.includes(id),
    // An import from a part's entry loads only the modules that have the imported names.
    treeshake: {
      moduleSideEffects: (id, isExternal) => (isExternal || partSources.has(sourceOf(id)) ? false : undefined),
    },
    resolve: { conditionNames: ['@muster/source', 'import'], alias: { eventemitter3 } },
    plugins: [strictEntries(entries), markPlaces(builtFrom), embeddedTexts()],
    // Entries of parts import such modules at once, for tests. Chunks keep them apart all the same.
    checks: { ineffectiveDynamicImport: false, pluginTimings: false },
  });
}

/** The built files of the package, by their paths. */
async function bundleParts() {
  const entries = new Set([
    ...Object.values(published),
    ...Object.values(commands),
    ...[...parts.keys()].flatMap(startedIn),
    ...Object.values(failpoints).flatMap((folder) => [`${folder}/on.ts`, `${folder}/off.ts`]),
    ...partEntries.filter(({ isBuilt }) => isBuilt).map(({ source }) => source),
  ]);
  const bundler = await bundlerOf([...entries]);
  const chunks = chunksByModule((await bundler.generate({ preserveModules: true })).output);
  const { output } = await bundler.generate({
    // They are a fifth of what each process reads at its start, and editors take them from the types.
    comments: { jsdoc: false },
    chunkFileNames: 'shared/[name].js',
    codeSplitting: {
      groups: [{ name: (id) => chunks.get(id), debugName: 'stages', includeDependenciesRecursively: false }],
    },
  });
  expectDeclared(output);
  const files = new Map(output.map(({ fileName, code }) => [`./lib/${fileName}`, code]));
  directLateImports(files, [...entries].map(builtFrom));
  for (const [file, code] of files) files.set(file, rewriteImports(withPlaces(code, file), file));
  // The bundler drops the first line, by which a shell knows to run a command with Node.
  for (const source of Object.values(commands)) {
    const [shebang] = readFileSync(join(root, source), 'utf8').split('\n');
    files.set(builtFrom(source), `${shebang}\n${files.get(builtFrom(source))}`);
  }
  markBuild(files, [...Object.values(published), ...partSources].map(builtFrom));
  addTracedFiles(files, inProduction());
  return files;
}

/** The workspace has many more packages than users get. */
function expectDeclared(output) {
  const { dependencies, optionalDependencies, peerDependencies } = packageOf();
  const declared = Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies, ...failpoints });
  const files = new Set(output.map(({ fileName }) => fileName));
  for (const { fileName, imports, dynamicImports } of output)
    for (const id of [...imports, ...dynamicImports]) {
      const [name] = /^(?:@[^/]+\/)?[^/]+/.exec(id);
      if (!files.has(id) && !isBuiltin(id) && name !== 'msgpackr' && !declared.includes(name))
        throw new Error(
          `${fileName} imports ${id}, which users would not have. Add it to the package.json of its part.`,
        );
    }
}

/** The files that a running service or its jobs may import, and the program of a node. */
function inProduction() {
  const others = /^\.\/(dashboard|vite|nitro|next)$|testing|testkit/;
  const used = Object.keys(published).filter((path) => !others.test(path));
  const off = Object.values(failpoints).map((folder) => `${folder}/off.ts`);
  return [...used.map((path) => published[path]), commands['muster-worker'], ...off].map(builtFrom);
}

/** The demo imports `muster` as users do. */
async function bundleDemo() {
  const built = (source) => source.replace(/^apps\/demo\/src\/(.+)\.ts$/, './apps/demo/dist/$1.js');
  const entries = ['apps/demo/src/main.ts', ...startedIn('apps/demo')];
  const bundler = await rolldown({
    ...common,
    input: Object.fromEntries(entries.map((source) => [source.slice('apps/demo/src/'.length, -3), `./${source}`])),
    external: (id) => !isFile(id),
    plugins: [markPlaces(built)],
  });
  const { output } = await bundler.generate({ chunkFileNames: 'shared/[name].js' });
  const pathOf = (fileName) => `./apps/demo/dist/${fileName}`;
  return output.map(({ fileName, code }) => [pathOf(fileName), withPlaces(code, pathOf(fileName))]);
}

const files = [...(await bundleParts()), ...(await bundleDemo()), ...msgpackrFiles(), ...commonJsEntries(), wsFile];
for (const folder of ['lib', 'apps/demo/dist']) rmSync(join(root, folder), { recursive: true, force: true });
for (const [file, text] of files) {
  mkdirSync(dirname(join(root, file)), { recursive: true });
  writeFileSync(join(root, file), file.endsWith('.js') ? inAscii(text) : text);
}
