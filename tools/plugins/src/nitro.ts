// `muster/nitro`: the module that builds jobs modules with a Nitro or Nuxt project, and ships them with its output.
import { badOptions } from '@muster/base';
import { aliasesOf, beginBuild, forgetBuild, jobsFolder } from 'muster/internal';
import { markCalls } from './mark.ts';
import { ship } from './ship.ts';

interface Nitro {
  readonly options: {
    readonly rootDir: string;
    readonly dev: boolean;
    readonly preset: string;
    readonly alias: Record<string, string>;
    readonly output: { readonly serverDir: string };
    inlineDynamicImports: boolean;
    esbuild?: { readonly options?: { readonly supported?: object } };
    /** The packages that Nitro 3 does not bundle. Nitro 2 bundles none. */
    readonly traceDeps?: string[];
    readonly plugins: string[];
    readonly virtual: Record<string, string>;
  };
  readonly hooks: { hook<Config>(name: string, listener: (nitro: Nitro, config: Config) => unknown): void };
}

interface Bundler {
  readonly plugins: object[];
}

interface Builder {
  readonly builder: string;
  readonly rolldown?: Bundler;
  readonly rollup?: Bundler;
}

/**
 * A Nitro plugin that closes all clusters with the server. In development, each save replaces the service's thread, and
 * the next thread needs the state that these clusters have locked.
 */
const closesClusters = `export default ({ hooks }) => {
  hooks.hook('close', () => Promise.all(process.listeners('muster:close').map((close) => close())));
};`;

/** The plugin for Nitro: it rewrites calls of `Cluster.start`, and ships their jobs modules with the build. */
function setup({ options, hooks }: Nitro): void {
  const { rootDir: root, dev: isDevelopment } = options;
  const transform = (source: string, file: string): object | undefined => {
    const aliases = aliasesOf(Object.entries(options.alias));
    const code = markCalls(source, file, { root, aliases, modules: {}, isDevelopment, folder: jobsFolder });
    return code === undefined ? undefined : { code, map: null };
  };
  const addTo = ({ plugins }: Bundler): void => {
    plugins.unshift({ name: 'muster', transform });
  };
  if (options.traceDeps === undefined) {
    // Nitro 2 compiles for ES2019, which has no `await` at the top of a module.
    const own = options.esbuild?.options;
    options.esbuild = {
      ...options.esbuild,
      options: { ...own, supported: { 'top-level-await': true, ...own?.supported } },
    };
    hooks.hook<Bundler>('rollup:before', (_, bundler) => addTo(bundler));
  } else {
    options.traceDeps.push('muster');
    hooks.hook<Builder>('build:config', (_, builder) => addTo(bundlerOf(builder)));
  }
  hooks.hook('prerender:config', () => {
    hooks.hook('prerender:done', beginBuild());
  });
  if (isDevelopment) {
    forgetBuild();
    // In one file, the server would listen while a route still waits for its cluster, and fail that route for good.
    options.inlineDynamicImports = false;
    options.virtual['#muster-close'] = closesClusters;
    options.plugins.push('#muster-close');
  } else if (options.preset !== 'nitro-prerender') {
    // The entry of `node-cluster` also runs in the primary process, which would take the state from its worker.
    const entries = ['node-server', 'node-listener', 'node-middleware'].includes(options.preset) ? ['index.mjs'] : [];
    hooks.hook('compiled', () => ship(root, options.output.serverDir, entries));
  }
}

function bundlerOf({ builder, rolldown, rollup }: Builder): Bundler {
  const bundler = rolldown ?? rollup;
  if (bundler !== undefined) return bundler;
  throw badOptions(`muster/nitro does not work with the builder ${builder}. Choose rolldown, rollup or vite.`);
}

/**
 * The module for Nitro and Nuxt. It builds, ships and reloads each jobs module that is named as in
 * `Cluster.start(new URL('./jobs.ts', import.meta.url))`. It needs the package `esbuild`.
 * @example
 * export default defineNuxtConfig({ nitro: { modules: ['muster/nitro'] } });
 */
const nitroModule: { readonly name: string; setup(nitro: object): void } = { name: 'muster', setup };
export default nitroModule;
