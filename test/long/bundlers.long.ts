// test/packaging/install.e2e.ts has the same for esbuild.
import { join } from 'node:path';
import { build as vite } from 'vite';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { StatsCompilation } from 'webpack';
import webpack from 'webpack';
import { Lab } from '../harness/lab.ts';
import { packedIn } from '../harness/packed.ts';

const lab = new Lab({ spares: 0 });
const { project, installPackage, bundling } = packedIn(lab);
const { source, startNode, run } = bundling;
beforeAll(installPackage);
beforeAll(startNode);
afterAll(() => lab.close());

const withWebpack = async (path: string): Promise<string> => {
  const output = { path, filename: 'service.cjs' };
  const optimization = { minimize: false };
  const config = { mode: 'production', target: 'node', entry: source, output, optimization } as const;
  const { errors = [] } = await new Promise<StatsCompilation>((resolve, reject) => {
    webpack(config, (error, stats) => (stats === undefined ? reject(error) : resolve(stats.toJson({ errors: true }))));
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
  ['webpack', withWebpack],
  ['Vite for SSR', withVite],
])('A service that %s has joined reaches its cluster, where nothing else is installed', async (_who, bundle) => {
  expect(await run(bundle)).toBe('3\n');
});
