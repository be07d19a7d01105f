/* oxlint-disable no-restricted-globals -- this shell tells the processes of a build that they are such */
// `muster/vite`: the plugin that builds jobs modules with a Vite or SvelteKit project, and ships them with its output.
import { badOptions } from '@muster/base';
import { resolve } from 'node:path';
import { aliasesOf, buildVariable, jobsFolder, manifestOf, markCalls } from 'muster/internal';
import type { Project } from 'muster/internal';
import { ship } from './ship.ts';

interface ViteConfig {
  readonly root: string;
  readonly command: string;
  readonly mode: string;
  readonly envDir: string | false;
  readonly build: { readonly ssr: unknown; readonly outDir: string };
  readonly resolve: { readonly alias: readonly { readonly find: unknown; readonly replacement: string }[] };
  readonly plugins: readonly { readonly api?: { readonly options?: { readonly kit?: Kit } } }[];
}

interface Kit {
  readonly adapter?: { readonly name: string; adapt: (builder: { rimraf(folder: string): void }) => Promise<void> };
}

/** Vite 5 has no environments. */
interface Context {
  readonly environment?: { readonly config: ViteConfig };
}

/**
 * The plugin for Vite and SvelteKit. It builds, ships and reloads each jobs module that is named as in
 * `Cluster.start(new URL('./jobs.ts', import.meta.url))`. It needs the package `esbuild`.
 * @example
 * export default defineConfig({ plugins: [sveltekit(), muster()] });
 */
export function muster(): { readonly name: string } {
  let config: ViteConfig;
  let kit: Kit | undefined;
  const buildOf = ({ environment }: Context): ViteConfig['build'] | undefined => {
    const { build } = environment?.config ?? config;
    return config.command === 'build' && build.ssr ? build : undefined;
  };
  const hooks = {
    enforce: 'pre',
    config: () => ({ ssr: { external: ['muster'] } }),
    configResolved(resolved: ViteConfig): void {
      config = resolved;
      kit = config.plugins.find(({ api }) => api?.options?.kit)?.api?.options?.kit;
      if (kit?.adapter?.name === '@sveltejs/adapter-node') shipAfter(kit.adapter, config.root);
    },
    buildStart(this: Context): void {
      if (buildOf(this)) process.env[buildVariable] = '1';
    },
    transform(source: string, file: string, options?: { readonly ssr?: boolean }): object | undefined {
      const code = options?.ssr ? markCalls(source, file, projectOf(config)) : undefined;
      return code === undefined ? undefined : { code, map: null };
    },
    async closeBundle(this: Context): Promise<void> {
      const build = buildOf(this);
      if (build === undefined) return;
      delete process.env[buildVariable];
      if (kit === undefined) await ship(config.root, resolve(config.root, build.outDir));
    },
  };
  return { name: 'muster', ...hooks };
}

function projectOf({ root, command, mode, envDir, resolve: { alias } }: ViteConfig): Project {
  const aliases = aliasesOf(alias.map(({ find, replacement }) => [find, replacement]));
  return {
    root,
    aliases: { ...aliases, '$env/dynamic/private': 'data:text/javascript,export const env = process.env' },
    isDevelopment: command === 'serve',
    folder: jobsFolder,
    ...(envDir && { viteEnv: { mode, folder: envDir } }),
  };
}

/** Makes SvelteKit's adapter ship the jobs. Only the adapter knows its output folder: the first one that it clears. */
function shipAfter(adapter: NonNullable<Kit['adapter']>, root: string): void {
  const { adapt } = adapter;
  adapter.adapt = async (builder) => {
    if (!('muster' in { ...manifestOf(root).dependencies }))
      throw badOptions('adapter-node would bundle Muster. In package.json, move "muster" to "dependencies".');
    let output: string | undefined;
    const rimraf = (folder: string): void => {
      output ??= resolve(folder);
      builder.rimraf(folder);
    };
    await adapt({ ...builder, rimraf });
    await ship(root, output ?? resolve('build'), ['index.js', 'handler.js']);
  };
}
