// What an editor sees of the package that users install: its names, and what it says about them.
import { suiteFolder } from '@muster/rigs/cleanup';
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type * as TypeScript from 'typescript';
import { describe, expect, it } from 'vitest';
// @ts-expect-error -- plain JavaScript, which npm runs on a machine that has nothing else yet
import { copyPackage } from '../../scripts/build/manifest.mjs';
import { root } from '../harness/root.ts';

// An import would first search all of the compiler for the names that it exports.
const ts = createRequire(import.meta.url)('typescript') as typeof TypeScript;

const project = suiteFolder('muster-exports-');

// Without its dependencies and the types of Node, which are three times as much to read.
const folder = join(project, 'node_modules/muster');
copyPackage(folder);
const { exports } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as {
  exports: Record<string, { types?: string }>;
};
const paths = Object.entries(exports).flatMap(([path, { types }]) =>
  types === undefined ? [] : [{ id: `muster${path.slice(1)}`, file: join(folder, types) }],
);

/** A program with the names that users type most. `|` marks where the mouse is. */
const marked = `
import { Cluster, connect } from 'muster';
import { actor, job, type JobContext } from 'muster/jobs';
import { Store, openStore } from 'muster/store';
import { Engine, Run } from 'muster/engine';
import { checkpoint, defineRun } from 'muster/engine/jobs';

const jobs = {
  size: async (args: { file: string }, ctx: JobContext) => {
    ctx.|log('sized'); ctx.|progress(1); ctx.|signal; ctx.|cluster; await ctx.|local('a', () => 1);
    await ctx.store.|put(1);
    return args.file.length;
  },
  lines: async function* (args: { file: string }) { yield { line: args.file }; },
  resize: |job({ |limits: {}, run: async () => 1 }),
};
export const counter = |actor({ init: () => 1, handlers: {} });

const cluster = await |connect<typeof jobs>({ |nodes: [], |secret: '', |shards: [] });
await Cluster.|local<typeof jobs>({ |jobs: '' });
await cluster.|call('size', {}, { |result: 'key' }); cluster.|stream('lines'); cluster.|scatter('lines'); cluster.|actor('counter', 'a');
const { size, lines } = cluster.jobs;
const file = 'a';
await size({ file }, { |timeout: 1, |signal: AbortSignal.timeout(1), |retry: {}, |trace: {}, |onProgress: () => {} });
await size.|hedged({ file }); await size.|quorum({ file }); await size.|broadcast({ file });
await size.|all({ file }, { |parts: [] });
lines.|stream({ file });
lines.|scatter({ file }, { |over: 'nodes', |merge: { by: 'line' }, |partial: true, |prefer: ['local'], |messageTimeout: 1 });
lines.|merge({ file }, { by: 'line' }); lines.|unordered({ file }); lines.|cover({ file });
await lines.|reduce({ file }, { initial: 0, reduce: (n) => n });
const store = await |openStore({ name: 'a', connector: { kind: 'memory', name: 'a' } });
await store.|put(1); await store.|get('a'); |Store;
const engine = new Engine(cluster, { run: 'a' }); |Engine; |Run;
engine.|register('a'); engine.|resource('b', { snapshot: 'c', restore: 'd' }); await engine.|plan(); engine.|execute();
await engine.document.|find('/a'); await engine.document.|update(() => 1); engine.document.|watch();
|checkpoint(async () => 1); |defineRun(() => undefined);
`;

const file = join(project, 'program.mts');
const parts = marked.split('|');
writeFileSync(file, parts.join(''));
const options: TypeScript.CompilerOptions = {
  module: ts.ModuleKind.NodeNext,
  target: ts.ScriptTarget.ES2022,
  lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
  types: [],
  strict: true,
};
const { readFile, fileExists, directoryExists, getDirectories, realpath } = ts.sys;
const service = ts.createLanguageService({
  readFile,
  fileExists,
  directoryExists,
  getDirectories,
  ...(realpath && { realpath }),
  getDefaultLibFileName: ts.getDefaultLibFilePath,
  getCompilationSettings: () => options,
  getScriptFileNames: () => [file, ...paths.map((path) => path.file)],
  getScriptVersion: () => '1',
  getScriptSnapshot: (path) => {
    const text = ts.sys.readFile(path);
    return text === undefined ? undefined : ts.ScriptSnapshot.fromString(text);
  },
  getCurrentDirectory: () => project,
});

const program = service.getProgram()!;
const checker = program.getTypeChecker();

/** `name` or `type Name`, as an editor sees it. */
function lineOf(symbol: TypeScript.Symbol): string {
  const target = symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
  return `  ${target.flags & ts.SymbolFlags.Value ? '' : 'type '}${symbol.name}\n`;
}

it('Each public path has the names in exports.txt; after a change on purpose, run this test with -u', async () => {
  const lists = paths.map(({ id, file: types }) => {
    const names = checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(types)!)!);
    return `${id}\n${names.map(lineOf).toSorted().join('')}`;
  });
  await expect(lists.join('\n')).toMatchFileSnapshot('exports.txt');
});

it('Each export has a doc comment, which the API reference shows', () => {
  const bare = paths.flatMap(({ id, file: types }) =>
    checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(types)!)!).flatMap((symbol) => {
      const target = symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
      return target.getDocumentationComment(checker).length > 0 ? [] : [`${id}: ${symbol.name}`];
    }),
  );
  expect(bare).toEqual([]);
});

/** Interfaces that users implement, or write as literals or test doubles. Options are found by their names. */
const handWritten =
  /^(\w+(Options|Config|Settings|Context)|Backend|BlockStore|ByteStore|CatalogHandle|ChildSpec|Choice|Clock|Connector|Delivery|DurablePublisher|Entropy|Http(Request|Response|Reply)|JobLimits|Log|LogBackend|LogStore|NewNode|NodeSource|Publisher|RefHook|Resolver|Ring|RingNode|RingShard|Sampler|Serializer|Shard|ShardMap|StorageEngine|Subscriber|Subscription|TestTools|Timer|Trace|Transport|UnitCluster|UnitPlace)$/;

it('An interface that users write by hand requires no more members than required-members.txt lists', () => {
  const found = paths.flatMap(({ file: types }) =>
    checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(types)!)!).flatMap((symbol) => {
      if (!handWritten.test(symbol.name)) return [];
      const target = symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
      const members = checker.getDeclaredTypeOfSymbol(target).getProperties();
      const required = members.filter(({ flags }) => !(flags & ts.SymbolFlags.Optional));
      // The name of a symbol ends in a number that changes.
      return [[`${symbol.name}:`, ...required.map(({ name }) => name.replace(/@\d+$/, '')).toSorted()]];
    }),
  );
  const lines = readFileSync(join(root, 'test/packaging/required-members.txt'), 'utf8').split('\n');
  const grown = found.filter(([name, ...members]) => {
    // Several interfaces may have one name. One that is not listed has not been released yet.
    const released = lines.map((line) => line.split(' ')).filter(([other]) => other === name);
    return released.length > 0 && !released.some((known) => members.every((member) => known.includes(member)));
  });
  expect(found.map(([name]) => name)).toContain('JobContext:');
  expect(grown).toEqual([]);
});

it('No path passes on all names of a dependency, which exports.txt would not list', () => {
  const passing = program.getSourceFiles().filter(({ text }) => /^export (type )?\* from ['"][^.]/m.test(text));
  expect(passing.map(({ fileName }) => fileName)).toEqual([]);
});

const places = parts.slice(1).map((text, at) => {
  const position = parts.slice(0, at + 1).join('').length;
  return [/^\w+/.exec(text)?.[0] ?? '', position] as const;
});

describe('An editor shows a sentence and an example', () => {
  it.each(places)('for %s (at %d)', (_name, position) => {
    const info = service.getQuickInfoAtPosition(file, position);
    expect(ts.displayPartsToString(info?.documentation)).toMatch(/\w{3}/);
    expect(info?.tags?.map(({ name }) => name)).toContain('example');
  });
});
