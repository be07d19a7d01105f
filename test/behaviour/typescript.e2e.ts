import { build, stop } from 'esbuild';
import { Cluster } from 'muster';
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, expect, it, vi } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { root } from '../harness/pages.ts';
import { failureOf } from '../harness/wait.ts';

const lab = new Lab();
afterAll(() => (vi.unstubAllEnvs(), lab.close()));
vi.stubEnv('TSX_DISABLE_CACHE', '1');

const rates = `export enum Rate { Euro = 2 }
interface Order { currency: string }
export function convert({ currency }: Order): never {
  throw new RangeError('no rate for ' + currency);
}`;

function project(name: string, files: Readonly<Record<string, string>>): string {
  const dir = join(lab.dir, name);
  for (const [file, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, file)), { recursive: true });
    writeFileSync(join(dir, file), text);
  }
  return dir;
}

async function stackOf(cluster: Cluster): Promise<string | undefined> {
  return ((await failureOf(cluster.call('convert', { currency: 'X' }))).cause as Error).stack;
}

it.each([
  ['module', 'Muster'],
  ['commonjs', 'Muster'],
  ['module', '--import'],
  ['commonjs', '--import'],
])(
  'The tsx of a project of type %s, loaded by %s, runs its jobs and checkpoints, with their lines, also when the files are gone',
  { tags: 'long' },
  async (type, by) => {
    const execArgv = by === 'Muster' ? [] : [by, import.meta.resolve('tsx-for-tests')];
    const dir = project(type + by, {
      'package.json': JSON.stringify({ type, devDependencies: { tsx: '4' } }),
      'tsconfig.json': '{ "compilerOptions": { "experimentalDecorators": true, "paths": { "~/*": ["./src/*"] } } }',
      'src/rates.ts': rates,
      'src/mail.tsx': `export const mail = async (): Promise<string> => 'mail';`,
      'src/plain/package.json': '{ "type": "module" }',
      'src/plain/index.js': `export { one } from './one.js';`,
      'src/plain/one.js': 'export const one = 1;',
      'src/jobs.ts': `import { checkpoint } from '@muster/workflow/jobs';
        import { Rate } from '~/rates';
        export { convert } from './rates.js';
        export { mail } from './mail.js';
        export const step = checkpoint(async (): Promise<Rate> => Rate.Euro);
        const fields: unknown[] = [];
        const column = (_: object, name: string): void => void fields.push(name);
        class Row { @column id = 1 }
        export const columns = async () => fields;
        import { one } from './plain/index.js';
        export const plain = async () => one;
        export const exit = async () => process.exit(1);`,
    });
    mkdirSync(join(dir, 'node_modules'));
    symlinkSync(join(root, 'node_modules/@muster'), join(dir, 'node_modules/@muster'));
    symlinkSync(join(root, 'node_modules/tsx-for-tests'), join(dir, 'node_modules/tsx'));
    vi.stubEnv('TSX_TSCONFIG_PATH', execArgv.length > 0 ? join(dir, 'tsconfig.json') : undefined);
    await using cluster = await Cluster.local({
      jobs: join(dir, 'src/jobs.js'),
      nodes: 1,
      spares: 0,
      executors: 1,
      execArgv,
    });
    const codeOfStep = async (): Promise<unknown> =>
      ((await cluster.call('step', { do: 'describe', args: [] })) as { readonly parsed: unknown }).parsed;
    const code = await codeOfStep();
    expect(code).toEqual(expect.any(String));
    expect(await stackOf(cluster)).toContain(join(dir, 'src/rates.ts:4:9'));

    rmSync(join(dir, 'src'), { recursive: true });
    await failureOf(cluster.call('exit', undefined, { node: 'n1' }));
    expect(await stackOf(cluster)).toContain(join(dir, 'src/rates.ts:4:9'));
    expect(await codeOfStep()).toBe(code);
    expect([await cluster.call('columns'), await cluster.call('plain')]).toEqual([['id'], 1]);
    expect(await cluster.call('mail')).toBe('mail');
  },
);

it.each([
  ['an ES module', 'jobs.mts', `import { columns as all } from './rows.js'; export const columns = async () => all;`],
  ['JavaScript', 'jobs.cjs', `const { columns } = require('./rows.ts'); exports.columns = async () => columns;`],
])('A preloaded tsx compiles the earlier version of a CommonJS file for %s', async (_, name, text) => {
  const rows = `export const columns: unknown[] = [];
    const column = (_: object, name: string): void => void columns.push(name);
    class Row { @column id = 1 }`;
  const dir = project(name, {
    'package.json': '{}',
    'tsconfig.json': '{ "compilerOptions": { "experimentalDecorators": true } }',
    'rows.ts': rows,
    [name]: `${text} ${name.endsWith('ts') ? 'export const ' : 'exports.'}exit = async () => process.exit(1);`,
  });
  vi.stubEnv('TSX_TSCONFIG_PATH', join(dir, 'tsconfig.json'));
  const execArgv = ['--import', import.meta.resolve('tsx-for-tests')];
  await using cluster = await Cluster.local({ jobs: join(dir, name), nodes: 1, spares: 0, executors: 1, execArgv });
  writeFileSync(join(dir, 'rows.ts'), rows.replace('id = 1', 'other = 1'));
  await failureOf(cluster.call('exit', undefined, { node: 'n1' }));
  expect(await cluster.call('columns')).toEqual(['id']);
});

it.each([
  ['that an ES module imports', 'jobs.ts', `import { v } from './lib/v.js'; export const read = async () => v;`],
  [
    'for a module that registers it',
    'jobs.cjs',
    `require('tsx/cjs'); const { v } = require('./lib/v.ts'); exports.read = async () => v;`,
  ],
])("The project's tsx runs, once in a process, the earlier version of a CommonJS file %s", async (_, name, text) => {
  const counts = `export const v = ['old', typeof __dirname, (globalThis.runs = (globalThis.runs ?? 0) + 1)];`;
  const more = `${name.endsWith('ts') ? 'export const ' : 'exports.'}NAME = async () =>`;
  const dir = project(`own-${name}`, {
    'package.json': '{ "type": "module", "devDependencies": { "tsx": "4" } }',
    'lib/package.json': '{}',
    'lib/v.ts': counts,
    [name]: `${text} ${more.replace('NAME', 'exit')} process.exit(1); ${more.replace('NAME', 'runs')} globalThis.runs;`,
  });
  mkdirSync(join(dir, 'node_modules'));
  symlinkSync(join(root, 'node_modules/tsx-for-tests'), join(dir, 'node_modules/tsx'));
  await using cluster = await Cluster.local({ jobs: join(dir, name), nodes: 1, spares: 1, executors: 1 });
  expect(await cluster.call('runs')).toBe(1);
  writeFileSync(join(dir, 'lib/v.ts'), counts.replace('old', 'new'));
  await failureOf(cluster.call('exit', undefined, { node: 'n1' }));
  expect(await cluster.call('read')).toEqual(['old', 'string', 1]);
});

it('A compiled jobs module has the lines of its source in stacks', async () => {
  const dir = project('compiled', { 'jobs.mts': rates });
  const jobs = join(dir, 'dist/jobs.mjs');
  await build({ entryPoints: [join(dir, 'jobs.mts')], outfile: jobs, sourcemap: true }).finally(stop);
  await using cluster = await Cluster.local({ jobs, nodes: 1, spares: 0 });
  expect(await stackOf(cluster)).toContain(join(dir, 'jobs.mts:4:9'));
});
