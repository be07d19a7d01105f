import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import ts from 'typescript';
import { afterAll, describe, expect, it } from 'vitest';
import { installMuster } from '../harness/installed.ts';

const project = mkdtempSync(join(tmpdir(), 'muster-hover-'));
afterAll(() => rmSync(project, { recursive: true }));
installMuster(project);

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
const options: ts.CompilerOptions = {
  module: ts.ModuleKind.NodeNext,
  target: ts.ScriptTarget.ES2022,
  lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
  types: ['node'],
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
  getScriptFileNames: () => [file],
  getScriptVersion: () => '1',
  getScriptSnapshot: (path) => {
    const text = ts.sys.readFile(path);
    return text === undefined ? undefined : ts.ScriptSnapshot.fromString(text);
  },
  getCurrentDirectory: () => project,
});

const names = parts.slice(1).map((text, at) => {
  const position = parts.slice(0, at + 1).join('').length;
  return [/^\w+/.exec(text)?.[0] ?? '', position] as const;
});

describe('An editor shows a sentence and an example', () => {
  it.each(names)('for %s (at %d)', (_name, position) => {
    const info = service.getQuickInfoAtPosition(file, position);
    expect(ts.displayPartsToString(info?.documentation)).toMatch(/\w{3}/);
    expect(info?.tags?.map(({ name }) => name)).toContain('example');
  });
});
