import { build as esbuild, stop as stopEsbuild } from 'esbuild';
import { cpSync, mkdtempSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { build as vite } from 'vite';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { StatsCompilation } from 'webpack';
import webpack from 'webpack';
import { Lab } from '../harness/lab.ts';
import { linkDependencies, packedIn } from '../harness/packed.ts';
import { copyPrograms, firstPrograms } from '../harness/pages.ts';

const lab = new Lab({ spares: 0 });
const { project, modules, installPackage, outputOf, bundling } = packedIn(lab);
beforeAll(installPackage, 300_000);
afterAll(() => lab.close());

it('The package runs the first programs where pnpm has installed it, behind a link', async () => {
  const folder = mkdtempSync(join(lab.dir, 'pnpm-'));
  const store = join(folder, 'node_modules/.pnpm/muster/node_modules');
  cpSync(join(modules, 'muster'), join(store, 'muster'), { recursive: true });
  linkDependencies(store, 'lmdb');
  symlinkSync('.pnpm/muster/node_modules/muster', join(folder, 'node_modules/muster'));
  for (const { page, file, prints } of firstPrograms()) {
    copyPrograms(page, folder);
    expect(await outputOf(process.execPath, [file], folder)).toBe(`${prints.join('\n')}\n`);
  }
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
