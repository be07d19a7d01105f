import { ownBuild } from '@muster/rexi';
import { build as esbuild, stop as stopEsbuild } from 'esbuild';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { join } from 'node:path';
import { build as vite } from 'vite';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { StatsCompilation } from 'webpack';
import webpack from 'webpack';
// @ts-expect-error -- plain JavaScript, which npm runs on a machine that has nothing else yet
import { packageOf, staleFields } from '../../scripts/assemble.mjs';
import { Lab } from '../harness/lab.ts';
import { linkDependencies, packedIn } from '../harness/packed.ts';
import { copyPrograms, pages, readPage, root, shownIn } from '../harness/pages.ts';

const lab = new Lab({ spares: 0 });
const { project, modules, installPackage, outputOf, bundling } = packedIn(lab);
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

  it('has the commands, and one copy of what is imported by its released name', async () => {
    const program = `import { ObjectRef } from 'muster/store'; import * as released from '@muster/store'; console.log(ObjectRef === released.ObjectRef);`;
    expect(await outputOf(process.execPath, ['--input-type=module', '--eval', program])).toBe('true\n');
    const { bin, version } = packageOf() as { bin: Record<string, string>; version: string };
    const worker = join(modules, 'muster', bin['muster-worker'] ?? '');
    expect(await outputOf(process.execPath, [worker, '--version'])).toBe(`${version}\n`);
    for (const [name, file] of Object.entries(bin)) {
      expect(await outputOf(process.execPath, [join(modules, 'muster', file), '--help'])).toContain(name);
    }
  });
});

it('The package runs the first job of the README where pnpm has installed it, behind a link', async () => {
  const folder = mkdtempSync(join(lab.dir, 'pnpm-'));
  const store = join(folder, 'node_modules/.pnpm/muster/node_modules');
  cpSync(join(modules, 'muster'), join(store, 'muster'), { recursive: true });
  linkDependencies(store);
  symlinkSync('.pnpm/muster/node_modules/muster', join(folder, 'node_modules/muster'));
  copyPrograms('README.md', folder);
  const [{ file, prints } = { file: '', prints: [] }] = shownIn('README.md');
  expect(await outputOf(process.execPath, [file], folder)).toBe(`${prints.join('\n')}\n`);
});

describe('A service that a bundler has joined, where nothing else is installed', () => {
  const { source, startNode, run } = bundling;
  beforeAll(startNode, 60_000);
  afterAll(() => stopEsbuild());
  const moduleWithRequire = `import { createRequire as requireFrom } from 'node:module'; const require = requireFrom(import.meta.url);`;
  const withEsbuild =
    (format: 'cjs' | 'esm', banner = '') =>
    async (folder: string): Promise<string> => {
      const outfile = join(folder, format === 'cjs' ? 'service.cjs' : 'service.mjs');
      const options = { entryPoints: [source], platform: 'node' as const, bundle: true as const };
      const { warnings } = await esbuild({ ...options, logLevel: 'silent', format, outfile, banner: { js: banner } });
      expect(warnings).toEqual([]);
      return outfile;
    };

  const withWebpack = async (path: string): Promise<string> => {
    const output = { path, filename: 'service.cjs' };
    const optimization = { minimize: false };
    const config = { mode: 'production', target: 'node', entry: source, output, optimization } as const;
    const { errors = [] } = await new Promise<StatsCompilation>((resolve, reject) => {
      webpack(config, (error, stats) =>
        stats === undefined ? reject(error) : resolve(stats.toJson({ errors: true })),
      );
    });
    expect(errors).toEqual([]);
    return join(path, output.filename);
  };

  const withVite = async (outDir: string): Promise<string> => {
    const rollupOptions = { output: { entryFileNames: 'service.mjs' } };
    await vite({
      root: project,
      configFile: false,
      logLevel: 'silent',
      build: { ssr: source, outDir, rollupOptions, emptyOutDir: false },
      ssr: { noExternal: true },
    });
    return join(outDir, 'service.mjs');
  };

  it.each([
    ['esbuild as CommonJS', withEsbuild('cjs')],
    ['esbuild as an ES module that has a require', withEsbuild('esm', moduleWithRequire)],
    ['webpack', withWebpack],
    ['Vite for SSR', withVite],
  ])('reaches its cluster: %s', async (_who, bundle) => {
    expect(await run(bundle)).toBe('3\n');
  });

  it('is told what to change where it cannot', async () => {
    expect(await run(withEsbuild('esm'))).toMatch(/Mark "muster" as external .* or build a CommonJS bundle/);
  });

  it('is told why it cannot start a node', async () => {
    const options = JSON.stringify({
      id: 'a',
      jobs: 'jobs.mjs',
      secret: lab.secret,
      dataDir: 'bundled',
      listen: 'ws://127.0.0.1:0',
    });
    const contents = `require('muster').startNode(${options}).catch(({ message }) => console.log(message));`;
    const outfile = join(mkdtempSync(join(lab.dir, 'bundled-')), 'node.cjs');
    const stdin = { contents, resolveDir: project };
    await esbuild({ stdin, outfile, platform: 'node', bundle: true, logLevel: 'silent' });
    expect(await outputOf(process.execPath, [outfile])).toContain('Mark "muster" as external');
  });
});
