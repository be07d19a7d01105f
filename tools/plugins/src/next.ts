/* oxlint-disable no-restricted-globals -- this shell reads the mode of Next.js, and acts at the end of a build */
// `muster/next`: the plugin that builds jobs modules with a Next.js project, and ships them with its output.
import { warn } from '@muster/base';
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, join, parse, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Plan } from 'muster/internal';
import { beginBuild, forgetBuild, jobsFolder, SourceFile, suspectBuild } from 'muster/internal';
import { shipJobs, shipMuster } from './ship.ts';

interface Build {
  readonly projectDir: string;
  readonly distDir: string;
}

interface WebpackConfig {
  readonly module: { readonly rules: object[] };
}

interface NextConfig {
  readonly distDir?: string;
  readonly output?: string;
  readonly serverExternalPackages?: readonly string[];
  readonly turbopack?: { readonly rules?: object };
  readonly webpack?: (config: WebpackConfig, context: object) => WebpackConfig;
  readonly compiler?: { readonly runAfterProductionCompile?: (build: Build) => Promise<void> };
}

suspectBuild();

/**
 * Adds the plugin to a configuration of Next.js 16. It builds, ships and reloads each jobs module that is named as in
 * `Cluster.start(new URL('./jobs.ts', import.meta.url))`. It needs the package `esbuild`.
 * @example
 * export default withMuster({ output: 'standalone' });
 */
export function withMuster<Config extends object>(config: Config): Config {
  if (isBuildCommand()) beginBuild();
  // The configuration has loaded by then.
  setImmediate(forgetBuild);
  const make = config as (...given: unknown[]) => Promise<object>;
  if (typeof config === 'function') return (async (...given: unknown[]) => withMuster(await make(...given))) as Config;
  const { distDir = '.next', output, serverExternalPackages = [], turbopack, webpack, compiler }: NextConfig = config;
  const folder = join(distDir, jobsFolder);
  const loader = fileURLToPath(new URL('./next-loader.js', import.meta.url));
  const isDevelopment = process.env['NODE_ENV'] === 'development';
  const loaders = [{ loader, options: { folder, copy: join(distDir, 'standalone'), isDevelopment } }];
  const condition = { all: [{ not: 'foreign' }, { not: 'browser' }, { content: /\bCluster\b/ }] };
  const added: NextConfig = {
    serverExternalPackages: [...serverExternalPackages, 'muster'],
    turbopack: { ...turbopack, rules: { ...turbopack?.rules, '*.{js,jsx,mjs,ts,tsx,mts}': { condition, loaders } } },
    webpack(own, context) {
      own.module.rules.push({ test: /\.m?[jt]sx?$/, exclude: /node_modules/, enforce: 'pre', use: loaders });
      return webpack?.(own, context) ?? own;
    },
    compiler: {
      ...compiler,
      async runAfterProductionCompile(build) {
        await compiler?.runAfterProductionCompile?.(build);
        beginBuild();
        const starts = await shipJobs(join(build.distDir, 'server'), build.distDir);
        const waiting = starts.filter(({ runsByItself }) => runsByItself);
        for (const advice of new Set(waiting.flatMap(({ plan }) => startAdvice(build, plan) ?? []))) warn(advice);
        // Next.js writes that folder last, and has no hook after it.
        if (starts.length > 0 && output === 'standalone')
          process.once('exit', (code) => code || completeStandalone(build, folder));
      },
    },
  };
  return { ...config, ...added };
}

/**
 * Next.js calls the hooks of a configuration long before it sets `NEXT_PHASE`. It would tell a function its phase, but other
 * plugins need an object to wrap. It loads the module of a command only to run it.
 */
function isBuildCommand(): boolean {
  const loaded = Object.keys(createRequire(import.meta.url).cache);
  return loaded.some((file) => /\bnext.dist.cli.next-(build|analyze|typegen)\.js$/.test(file));
}

/**
 * Returns a warning if `instrumentation.ts` does not import the module that starts the cluster. Next.js loads only that
 * file at its start.
 */
function startAdvice({ projectDir }: Build, plan: Plan): string | undefined {
  const isInSrc = ['src/app', 'src/pages'].some((routes) => existsSync(join(projectDir, routes)));
  const folder = join(projectDir, isInSrc ? 'src' : '');
  const file = join(folder, 'instrumentation');
  const module = relative(folder, plan.call)
    .replaceAll(sep, '/')
    .replace(/(\/index)?\.\w+ \d+$/, '');
  const imports = [`${file}.ts`, `${file}.js`].filter(existsSync).flatMap(importsOf);
  if (imports.some((path) => path.split('/').some((name) => parse(name).name === basename(module)))) return undefined;
  return `Queued jobs, schedules and reminders may not run until a request starts the cluster. Add this to ${file}.ts:
export async function register() { if (process.env.NEXT_RUNTIME === 'nodejs') await import('./${module}'); }`;
}

function importsOf(file: string): string[] {
  const source = new SourceFile(file, readFileSync(file, 'utf8'));
  return source.nodes.flatMap((node) => source.textOf(node.source ?? node.arguments?.[0]) ?? []);
}

function completeStandalone({ projectDir, distDir }: Build, folder: string): void {
  const standalone = join(distDir, 'standalone');
  cpSync(join(distDir, jobsFolder), join(standalone, folder), { recursive: true });
  shipMuster(projectDir, standalone);
}
