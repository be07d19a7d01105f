import { plansIn } from 'muster/internal';
import { resolve } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { markCalls } from './mark.ts';

const project = { root: resolve('/app'), aliases: {}, modules: {}, isDevelopment: false, folder: 'muster-jobs' };
const file = resolve('/app/cluster.ts');
const url = "new URL('./jobs.ts', import.meta.url)";
const head = "import { Cluster } from 'muster';\n";
const sourcesIn = (marked = ''): string[] => plansIn(marked).map(({ source }) => source);
afterEach(() => void vi.restoreAllMocks());

it.each([
  `Cluster.start(${url})`,
  `${head}Cluster.start<{ add: (a: number) => number }>(${url} as URL, { spares: 0 })`,
  `Cluster.start(\n  // why\n  /* and how */ new URL(\n"jobs.ts",\nimport.meta.url,\n),\n)`,
  `import { connect, Cluster as Muster } from 'muster';\nMuster.start(${url})`,
  `import * as muster from 'muster';\nmuster.Cluster.start(${url})`,
  `import { Cluster } from '$lib/muster';\nCluster.start(${url})`,
  `const { Cluster: Muster } = await import('muster');\nconst { start } = Muster;\nstart(${url})`,
  `${head}export const jobs: URL = ${url};\nfunction open() { return Cluster.start(jobs); }`,
  `${head}const jobs = ${url};\n(jobs) => { jobs.search = ''; };\nCluster.start(jobs)`,
  `${head}let jobs = ${url};\nCluster.start(jobs.href)`,
  `${head}import path from 'node:path';\nCluster.start(path.join(import.meta.dirname, 'jobs.ts'))`,
  `${head}@sealed class Service { @lazy() accessor a = 1; b = <URL>c; constructor(@Inject() private d: D) { Cluster.start(${url}); } }`,
])('finds the jobs module of %j, and moves no line', (call) => {
  const marked = markCalls(`${call};\nlast`, file, project) ?? '';
  expect(sourcesIn(marked)).toEqual([resolve('/app/jobs.ts')]);
  expect(marked.split('\n').indexOf('last')).toBe(call.split('\n').length);
});

it('gives each call the module that its own scope names', () => {
  const start = (name: string): string => `const jobs = new URL('${name}', import.meta.url); Cluster.start(jobs);`;
  const code = `${head}function a() { ${start('a.ts')} } { ${start('b.ts')} } ${start('c.ts')}`;
  expect(sourcesIn(markCalls(code, file, project))).toEqual(['a', 'b', 'c'].map((name) => resolve(`/app/${name}.ts`)));
});

it('reads a file whose id has a query', () => {
  expect(sourcesIn(markCalls(`Cluster.start(${url})`, `${file}?v=1`, project))).toEqual([resolve('/app/jobs.ts')]);
});

it('reads JSX in a file of JavaScript', () => {
  expect(sourcesIn(markCalls(`Cluster.start(${url}); <p />`, resolve('/app/page.js'), project))).toHaveLength(1);
});

it.each([
  `${head}// Cluster.start(${url})`,
  `${head}const help = "Cluster.start(${url})";`,
  `${head}type Start = typeof Cluster.start;`,
  `class Cluster { static start() {} }\nCluster.start(${url})`,
  `${head}(Cluster) => Cluster.start(${url})`,
  `import { Cluster } from 'other';\nCluster.start(4)`,
])('leaves %j alone', (code) => {
  expect(markCalls(code, file, project)).toBeUndefined();
});

it.each([
  "Cluster.start(join(cwd, 'jobs.mjs'))",
  `const jobs = ${url}; (jobs) => Cluster.start(jobs)`,
  `let jobs = ${url}; jobs = other; Cluster.start(jobs)`,
  `const { jobs = ${url} } = options; Cluster.start(jobs)`,
  `const jobs = ${url}; jobs.pathname = other; Cluster.start(jobs)`,
  `const jobs = ${url}; const same = jobs; function move() { jobs.href += 'x'; } Cluster.start(same)`,
  `import * as own from './muster'; own.Cluster.start(isTest ? other : ${url})`,
  'const a = b, b = a; Cluster.start(a)',
  "import { jobs } from './urls'; Cluster.start(jobs)",
  'Cluster.start(new URL(`./${name}.ts`, import.meta.url))',
  `[${url}].map(Cluster.start)`,
  'Cluster.start(;',
])('fails the build at %j, with the file and line', (code) => {
  expect(() => markCalls(head + code, file, project)).toThrow(`${file}:2`);
});

it('only warns of such a call in development', () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  expect(markCalls(`${head}Cluster.start(path)`, file, { ...project, isDevelopment: true })).toBeUndefined();
  expect(warn.mock.calls[0]?.[0]).toContain(`${file}:2`);
});
