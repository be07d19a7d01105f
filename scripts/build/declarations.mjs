// Adds the declarations to lib/, joined into few files. Entries share them, so a class is one type through every entry, and for `import`
// and `require` alike.
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, isAbsolute, join, posix } from 'node:path';
import { rollup } from 'rollup';
import { dts } from 'rollup-plugin-dts';
import { partEntries, published, root } from './entries.mjs';
import { forRequire, typesOf } from './manifest.mjs';

const ts = createRequire(import.meta.url)('typescript');

/** The folder's package.json calls its files CommonJS, since both kinds of modules can import those. */
const shared = './lib/types/shared';
/** `store-public` for `./lib/store/public.d.ts`. */
const flat = (entry) => entry.slice('./lib/'.length, -'.d.ts'.length).replaceAll('/', '-');

/** Where the compiler has written the declarations of a source: see tsconfig.build.json. */
const emitted = (source) => join(root, '.temp/types', source.replace(/ts$/, 'd.ts'));

/** The emitted declarations of each published entry, by its path in lib/. */
const entries = new Map(Object.values(published).map((source) => [typesOf(source), emitted(source)]));

const compilerOptions = {
  module: ts.ModuleKind.Preserve,
  paths: Object.fromEntries(partEntries.map(({ id, source }) => [id, [emitted(source)]])),
};

async function chunksOf() {
  const bundle = await rollup({
    input: Object.fromEntries(Array.from(entries, ([entry, file]) => [flat(entry), file])),
    external: (id) => !id.startsWith('.') && !isAbsolute(id) && !(id in compilerOptions.paths),
    plugins: [dts({ respectExternal: true, compilerOptions })],
    onwarn(warning) {
      if (warning.code === 'UNRESOLVED_IMPORT') throw new Error(warning.message);
    },
  });
  const { output } = await bundle.generate({
    chunkFileNames: ({ name }) => `${name.replace(/\.d$/, '')}-[hash].d.ts`,
    hoistTransitiveImports: false,
  });
  return output;
}

const namesIn = (checker, file) => checker.getExportsOfModule(checker.getSymbolAtLocation(file));

/** A project that writes declarations of its own names what it infers by our files, so each chunk exports all that its sources did. */
function withExportsOfSources({ code, moduleIds }, program) {
  const sources = moduleIds.flatMap((id) => namesIn(program.getTypeChecker(), program.getSourceFile(id)));
  const wanted = new Set(sources.map(({ name }) => name));
  const { statements } = ts.createSourceFile('chunk.d.ts', code, ts.ScriptTarget.Latest);
  const listed = statements.flatMap(({ exportClause }) => exportClause?.elements ?? []).map(({ name }) => name.text);
  const hidden = statements
    .flatMap((one) => one.declarationList?.declarations ?? one)
    .flatMap(({ name }) => name?.text ?? [])
    // The bundler numbers names that clash.
    .filter((name) => wanted.has(name.replace(/\$\d+$/, '')) && !listed.includes(name));
  return `${code}export { ${[...new Set(hidden)].join(', ')} };\n`;
}

/** The bundler leaves `declare module` with a path of the sources. It has to name the chunk that declares its interface. */
function withAugmentationsPlaced(code, chunks) {
  return code.replace(/^declare module '[^']+'(?= \{\s+interface (\w+))/gm, (_, name) => {
    const found = chunks.filter((chunk) => new RegExp(`^interface ${name}\\b`, 'm').test(chunk.code));
    if (found.length !== 1) throw new Error(`${found.length} chunks declare ${name}, which is augmented. Rename one.`);
    return `declare module './${found[0].fileName.replace(/\.d\.ts$/, '.js')}'`;
  });
}

/** The names that an entry exports. The bundler forgets which classes are exported only as types. */
function exportsOf(checker, file) {
  return namesIn(checker, file).map((symbol) => {
    const steps = [symbol];
    while (steps.at(-1).flags & ts.SymbolFlags.Alias) steps.push(checker.getImmediateAliasedSymbol(steps.at(-1)));
    const aliases = steps.slice(0, -1).flatMap(({ declarations }) => declarations);
    const isType = !(steps.at(-1).flags & ts.SymbolFlags.Value) || aliases.some(ts.isTypeOnlyImportOrExportDeclaration);
    return isType ? `type ${symbol.name}` : symbol.name;
  });
}

/**
 * The entries that export types which an entry uses. A project with declarations has to name what it infers, such as its cluster, and the
 * compiler looks only in entries that it has read.
 */
const usedEntries = {
  'muster-index': ['queue/index', 'log/public', 'muster/reduce/index'],
  'muster-testing': ['muster/jobs'],
  'workflow-jobs': ['muster/jobs'],
};

function importsOf(entry) {
  const lib = posix.relative(posix.dirname(entry), './lib');
  return (usedEntries[flat(entry)] ?? []).map((used) => `import '${lib}/${used}.js';\n`).join('');
}

/** The `default` that an ES module imports from a CommonJS chunk is the whole chunk, so the chunk gives it another name. */
const withDefaultRenamed = (code) => code.replace(/^(export \{.* as )default\b/m, '$1defaultExport');
const specifierOf = (name) => (name === 'default' ? 'defaultExport as default' : name);

/** The chunks, and for each entry one list of its names for `import`, and one for `require`. */
function* filesOf(chunks) {
  const program = ts.createProgram([...entries.values()], { ...compilerOptions, noLib: true, types: [] });
  yield ['./lib/types/package.json', '{ "type": "commonjs" }\n'];
  for (const chunk of chunks) {
    const code = withAugmentationsPlaced(withExportsOfSources(chunk, program), chunks);
    yield [`${shared}/${chunk.fileName}`, withDefaultRenamed(code)];
  }
  for (const [entry, declarations] of entries) {
    const names = exportsOf(program.getTypeChecker(), program.getSourceFile(declarations)).map(specifierOf);
    for (const file of [entry, forRequire(entry)]) {
      const from = posix.relative(posix.dirname(file), `${shared}/${flat(entry)}.js`);
      yield [file, `${importsOf(entry)}export {\n${names.map((name) => `  ${name},\n`).join('')}} from '${from}';\n`];
    }
  }
}

rmSync(join(root, '.temp/types'), { recursive: true, force: true });
execFileSync(process.execPath, ['node_modules/typescript-native/bin/tsc', '-p', 'tsconfig.build.json'], {
  cwd: root,
  stdio: 'inherit',
});
for (const [file, text] of filesOf(await chunksOf())) {
  mkdirSync(dirname(join(root, file)), { recursive: true });
  writeFileSync(join(root, file), text);
}
