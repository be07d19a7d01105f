import { ownBuild } from '@muster/rexi';
import { build as esbuild, stop as stopEsbuild } from 'esbuild';
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { isBuiltin } from 'node:module';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
// @ts-expect-error -- plain JavaScript, which npm runs on a machine that has nothing else yet
import { packageOf, staleFields } from '../../scripts/build/manifest.mjs';
import { Lab } from '../harness/lab.ts';
import { linkDependencies, packedIn } from '../harness/packed.ts';
import { pages, readPage, root } from '../harness/pages.ts';

const lab = new Lab({ spares: 0 });
const { project, modules, installPackage, outputOf } = packedIn(lab);
beforeAll(installPackage, 300_000);
afterAll(() => lab.close());

const service = `
import { Cluster } from 'muster';
import { sendNdjson } from 'muster/http';
import { openStore } from 'muster/store';
import type * as jobs from './jobs';
async function main() {
  const cluster = await Cluster.local<typeof jobs>({ jobs: __dirname + '/jobs.js', nodes: 1, spares: 0 });
  const sum: number = await cluster.jobs.add({ a: 1, b: 2 });
  // @ts-expect-error -- compiles if the package has lost its types: then everything is \`any\`
  const never = (): unknown => cluster.jobs.add({ a: 'one', b: 2 });
  const rows = await cluster.jobs.upTo.stream({ most: 4 }).toArray();
  console.log(sum, rows.length, typeof sendNdjson, typeof openStore, typeof never);
  await cluster.close();
}
void main();`;
const jobs = `
export async function add({ a, b }: { a: number; b: number }) { return a + b; }
export async function* upTo({ most }: { most: number }) { for (let n = 0; n < most; n++) yield { n }; }`;
/** A class with private members fits only where it has the same declaration. */
const required = `
import type { JobContext, ObjectRef } from 'muster/jobs';
export declare const ref: ObjectRef<number>;
export const child = (ctx: JobContext): Promise<unknown> => ctx.cluster.call('add', {});`;
const imported = `
import type {} from 'muster';
import type { ObjectRef } from 'muster/store';
import type { JobContext } from 'muster/jobs';
import { child, ref } from './required.cjs';
declare module 'muster' { interface JobContext { tenant: string } }
export const same: ObjectRef<number> = ref;
export const run = (ctx: JobContext): unknown => [ctx.tenant.length, ctx.cluster.queue('mail'), child(ctx)];`;
const inferred = `
import { Cluster, connect } from 'muster';
type Jobs = { double(n: number): number; count(to: number): AsyncGenerator<number> };
export const start = () => Cluster.start<Jobs>('jobs.js');
export const guarded = () => Cluster.start<Jobs & { gross(net: number, rate?: number): number }>('jobs.js');
export const connected = () => connect<Jobs>();
export const double = async () => (await start()).jobs.double;
export const count = async () => (await start()).jobs.count;
export const mails = async () => (await start()).queue('mails');`;
/** Each is compiled alone, since the compiler finds names only in the entries that it has read. */
const helpers = {
  muster: `
    import type { Cluster, LocalOptions } from 'muster';
    export const totals = (cluster: Cluster) => cluster.reduce('sales');
    export const logsOf = (options: LocalOptions) => options.logs;`,
  'muster/jobs': `
    import { actor, type JobContext } from 'muster/jobs';
    export const timer = actor({ init: (_key, ctx) => ({ ctx }), handlers: { ping: () => 1 } });
    export const { options } = timer;
    export const clusterOf = (ctx: JobContext) => ctx.cluster;`,
  'muster/testing': `
    import { testContext } from 'muster/testing';
    export const cancelled = () => testContext({ signal: AbortSignal.abort() });
    cancelled().publish('news');`,
};

describe('The package that people install', () => {
  it("is described by the workspace's package.json, from which npm installs it where a Git URL is given", () => {
    expect(staleFields(), 'Run npm run fix.').toEqual([]);
  });

  it('has the version that its nodes announce, and the pages name its file', () => {
    const named = pages.flatMap((page) => readPage(page).match(/muster-\d[\w.]*\.tgz/g) ?? []);
    expect(packageOf()).toMatchObject({ version: ownBuild.version });
    expect([...new Set(named)]).toEqual([`muster-${ownBuild.version}.tgz`]);
  });

  it('brings no install script, of which npm and pnpm would warn', () => {
    type Entry = { dependencies?: object; optionalDependencies?: object; hasInstallScript?: boolean };
    const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')) as {
      packages: Record<string, Entry>;
    };
    const namesIn = (entry: Entry = {}): string[] =>
      Object.keys({ ...entry.dependencies, ...entry.optionalDependencies });
    const all = new Set(namesIn(packageOf() as Entry));
    // Grows during the loop.
    for (const name of all) for (const other of namesIn(packages[`node_modules/${name}`])) all.add(other);
    expect([...all].filter((name) => packages[`node_modules/${name}`]?.hasInstallScript)).toEqual([]);
    expect(JSON.parse(readFileSync(join(modules, 'muster/package.json'), 'utf8'))).not.toHaveProperty('scripts');
  });

  it('needs no compiler where it is installed from a Git URL, for which npm runs the scripts of the whole workspace', () => {
    const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')) as {
      packages: Record<string, { hasInstallScript?: boolean }>;
    };
    // Their compiled files come from the registry, as optional dependencies.
    const prebuilt = ['esbuild', 'lmdb', 'msgpackr-extract', 'nx'].map((name) => `node_modules/${name}`);
    const scripted = Object.keys(packages).filter((place) => place !== '' && packages[place]?.hasInstallScript);
    expect(scripted.filter((place) => !prebuilt.includes(place))).toEqual([]);
  });

  it('has its declarations in few files, and each type once for all entries, import and require', async () => {
    const files = readdirSync(join(modules, 'muster/lib'), { recursive: true, encoding: 'utf8' });
    expect(files.filter((file) => file.endsWith('.d.ts')).length).toBeLessThan(250);
    const folder = mkdtempSync(join(project, 'both-'));
    writeFileSync(join(folder, 'required.cts'), required);
    writeFileSync(join(folder, 'imported.mts'), imported);
    const options = '--noEmit --strict --module nodenext --types node --lib es2023,esnext.disposable'.split(' ');
    const compiler = join(root, 'node_modules/typescript-native/bin/tsc');
    expect(await outputOf(process.execPath, [compiler, ...options, 'imported.mts'], folder)).toBe('');
  });

  it.each(['mts', 'cts'])('lets a .%s file with declarations export its cluster, jobs and queue', async (ending) => {
    const folder = mkdtempSync(join(project, 'inferred-'));
    writeFileSync(join(folder, `cluster.${ending}`), inferred);
    const options = '--declaration --strict --skipLibCheck --module nodenext --types node'.split(' ');
    const compiler = join(root, 'node_modules/typescript-native/bin/tsc');
    expect(await outputOf(process.execPath, [compiler, ...options, `cluster.${ending}`], folder)).toBe('');
  });

  it.each(Object.entries(helpers))('lets a file with declarations export what it infers from %s', async (_, source) => {
    const folder = mkdtempSync(join(project, 'inferred-'));
    writeFileSync(join(folder, 'helpers.mts'), source);
    const options = '--declaration --strict --skipLibCheck --module nodenext --types node'.split(' ');
    const compiler = join(root, 'node_modules/typescript-native/bin/tsc');
    expect(await outputOf(process.execPath, [compiler, ...options, 'helpers.mts'], folder)).toBe('');
  });

  it('says that it needs Node where an edge runtime refuses the modules of Node', async () => {
    const program = `process.getBuiltinModule = undefined; await import('muster').catch(({ message }) => console.log(message));`;
    const said = await outputOf(process.execPath, ['--input-type=module', '-e', program]);
    expect(said).toMatch(/^Muster needs Node .* cannot run in an edge runtime/);
  });

  it('finds the native decoder of strings all the same', async () => {
    const program = `const at = './node_modules/muster/lib/msgpackr/'; await import(at + 'index.js'); console.log((await import(at + 'unpack.js')).isNativeAccelerationEnabled);`;
    expect(await outputOf(process.execPath, ['--input-type=module', '--eval', program])).toBe('true\n');
  });

  it.each<[string, { moduleResolution?: string; ignoreDeprecations?: string }]>([
    ['commonjs', { moduleResolution: 'node10', ignoreDeprecations: '6.0' }],
    ['node16', {}],
    ['nodenext', {}],
    ['commonjs', { moduleResolution: 'bundler' }],
  ])('has types and runs in a CommonJS service that is compiled with module %s and %j', async (module, options) => {
    const folder = join(project, `${module}-${Object.values(options).join('-')}`);
    mkdirSync(folder);
    const common = {
      // Generators are compiled to functions, and have to stream all the same.
      target: 'es2017',
      lib: ['es2023'],
      strict: true,
      skipLibCheck: true,
      types: ['node'],
      outDir: 'dist',
      rootDir: '.',
    };
    writeFileSync(
      join(folder, 'tsconfig.json'),
      JSON.stringify({ compilerOptions: { ...common, module, ...options } }),
    );
    writeFileSync(join(folder, 'main.ts'), service);
    writeFileSync(join(folder, 'jobs.ts'), jobs);
    // The native compiler is quicker, and has dropped what Node 10 did.
    const compiler = options.moduleResolution === 'node10' ? 'typescript' : 'typescript-native';
    const words = [join(root, 'node_modules', compiler, 'bin/tsc'), '-p', '.'];
    expect(await outputOf(process.execPath, words, folder)).toBe('');
    if (module === 'nodenext')
      expect(await outputOf(process.execPath, ['dist/main.js'], folder)).toBe('3 4 function function function\n');
  });

  it('has types that need no other package than those that come with it, and for Redis its client', async () => {
    const folder = mkdtempSync(join(lab.dir, 'types-'));
    const installed = join(folder, 'node_modules');
    cpSync(join(modules, 'muster'), join(installed, 'muster'), { recursive: true });
    linkDependencies(installed, '@types/node');
    const all = Object.keys((packageOf() as { exports: object }).exports).map((path) => `muster${path.slice(1)}`);
    const typed = all.filter((path) => !['muster/muster', 'muster/muster-worker'].includes(path));
    const compile = (paths: readonly string[]): Promise<string> => {
      writeFileSync(join(folder, 'main.mts'), paths.map((path) => `import type {} from '${path}';`).join('\n'));
      const options = '--noEmit --strict --module nodenext --types node --lib es2023,esnext.disposable'.split(' ');
      const compiler = join(root, 'node_modules/typescript-native/bin/tsc');
      return outputOf(process.execPath, [compiler, ...options, 'main.mts'], folder);
    };
    expect(await compile(typed.filter((path) => !path.endsWith('/redis')))).toBe('');
    symlinkSync(join(root, 'node_modules/@redis'), join(installed, '@redis'));
    expect(await compile(typed.filter((path) => path.endsWith('/redis')))).toBe('');
  });

  it('imports no package that it does not declare', async () => {
    const lib = join(modules, 'muster/lib');
    const files = readdirSync(lib, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.js'));
    const { metafile } = await esbuild({
      absWorkingDir: lib,
      entryPoints: files,
      external: ['*'],
      bundle: true,
      format: 'esm',
      platform: 'node',
      metafile: true,
      write: false,
      outdir: 'unused',
      logLevel: 'silent',
    }).finally(stopEsbuild);
    const imported = Object.values(metafile.inputs).flatMap(({ imports }) => imports.map(({ path }) => path));
    const names = imported
      .filter((path) => !isBuiltin(path))
      .flatMap((path) => /^(?:@[^/]+\/)?\w[^/]*/.exec(path) ?? []);
    const { dependencies, peerDependencies } = packageOf() as Record<string, object>;
    expect(names).toContain('slimdom');
    expect(names.filter((name) => !(name in { ...dependencies, ...peerDependencies }))).toEqual([]);
  });

  it('has the commands, which a shell can start', async () => {
    const { bin, version } = packageOf() as { bin: Record<string, string>; version: string };
    const worker = join(modules, 'muster', bin['muster-worker'] ?? '');
    expect(await outputOf(process.execPath, [worker, '--version'])).toBe(`${version}\n`);
    for (const [name, file] of Object.entries(bin)) {
      const command = join(modules, 'muster', file);
      chmodSync(command, 0o755); // npm does that when it installs.
      expect(await outputOf(command, ['--help'])).toMatch(new RegExp(`${name}[^]*--help`));
    }
  });
});
