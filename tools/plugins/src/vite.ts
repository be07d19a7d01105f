// `muster/vite`: the plugin that builds jobs modules with a project on Vite, and ships them with its output.
import { resolve } from 'node:path';
import { aliasesOf, jobsFolder, planPrefix, suspectBuild } from 'muster/internal';
import type { Project } from 'muster/internal';
import { markCalls, markComponent } from './mark.ts';
import nitroModule from './nitro.ts';
import { eagerImport, ship } from './ship.ts';
import type { Kit, KitPlugin } from './svelte-kit.ts';
import { kitIn, kitModules, shipAfterAdapter } from './svelte-kit.ts';
import { BuildNotice } from './vite-build.ts';

interface ViteConfig {
  readonly root: string;
  readonly command: string;
  readonly mode: string;
  readonly envDir: string | false;
  readonly consumer?: string;
  readonly build: { readonly ssr: unknown; readonly outDir: string };
  readonly resolve: { readonly alias: readonly { readonly find: unknown; readonly replacement: string }[] };
  readonly plugins: KitPlugin[];
}

/** Vite 5 has no environments. */
interface Context {
  readonly environment?: { readonly config: ViteConfig };
}

/** The built files by their names. Assets have none of these properties. */
type Output = Readonly<
  Record<string, { code?: string; isEntry?: boolean; imports?: string[]; dynamicImports?: string[] }>
>;

interface Nitro {
  readonly options: { readonly alias: Record<string, string> };
}

suspectBuild();

/**
 * The plugin for Vite, SvelteKit, Astro and Nitro's plugin for Vite. It builds, ships and reloads each jobs module that
 * is named as in `Cluster.start(new URL('./jobs.ts', import.meta.url))`. It needs the package `esbuild`.
 * @example
 * export default defineConfig({ plugins: [sveltekit(), muster()] });
 */
export function muster(): { readonly name: string } {
  const build = new BuildNotice();
  let config: ViteConfig;
  let kit: Kit | undefined;
  let nitro: Nitro | undefined;
  const transformWith =
    (mark: typeof markCalls) => (source: string, id: string, options?: { readonly ssr?: boolean }) => {
      const code = options?.ssr ? mark(source, id, projectOf(config, kit, nitro)) : undefined;
      return code === undefined ? undefined : { code, map: null };
    };
  // A component is JavaScript only after its framework's plugin.
  const afterCompilers = { name: 'muster:components', transform: transformWith(markComponent) };
  const hooks = {
    enforce: 'pre',
    ...build.hooks,
    config: () => ({ ssr: { external: ['muster'] } }),
    configEnvironment: (name: string, { consumer = name }: Partial<ViteConfig>) =>
      consumer === 'client' ? undefined : { resolve: { external: ['muster'] } },
    configResolved(resolved: ViteConfig): void {
      config = resolved;
      config.plugins.push(afterCompilers);
      build.follow(config);
      kit = kitIn(config.plugins);
      if (kit !== undefined) shipAfterAdapter(kit, config.root);
    },
    // Nitro installs this as a module.
    nitro: {
      setup(given: Nitro): void {
        nitro = given;
        nitroModule.setup(given);
      },
    },
    transform: transformWith(markCalls),
    // SvelteKit and Nitro make their own output from that of Vite.
    ...outputHooks(() => (kit === undefined && nitro === undefined ? config : undefined)),
  };
  return { name: 'muster', ...hooks };
}

/** The hooks that complete the output of a server. They do nothing if `configOf` gives no configuration. */
function outputHooks(configOf: () => ViteConfig | undefined): object {
  const serverOf = ({ environment }: Context): ViteConfig | undefined => {
    const config = configOf() && (environment?.config ?? configOf());
    return config?.consumer === 'server' || config?.build.ssr ? config : undefined;
  };
  return {
    generateBundle: {
      order: 'post',
      handler(this: Context, _: unknown, output: Output): void {
        if (serverOf(this)) startEagerly(output);
      },
    },
    writeBundle: {
      order: 'post',
      sequential: true,
      async handler(this: Context, { dir }: { readonly dir?: string }): Promise<void> {
        const config = serverOf(this);
        if (config) await ship(config.root, resolve(config.root, dir ?? config.build.outDir));
      },
    },
  };
}

function projectOf({ root, command, mode, envDir, resolve: { alias } }: ViteConfig, kit?: Kit, nitro?: Nitro): Project {
  const own = alias.map(({ find, replacement }) => [find, replacement] as const);
  return {
    root,
    aliases: aliasesOf([...Object.entries(nitro?.options.alias ?? {}), ...own]),
    modules: kitModules(kit, root),
    isDevelopment: command === 'serve',
    folder: jobsFolder,
    ...(envDir && { viteEnv: { mode, folder: envDir } }),
  };
}

/** Makes each entry load the files that start a cluster, if it would load them on demand. */
function startEagerly(output: Output): void {
  for (const [name, entry] of Object.entries(output)) {
    if (entry.isEntry !== true) continue;
    const reached = new Set([name]);
    // Grows during the loop.
    for (const file of reached) {
      const { code = '', imports = [], dynamicImports = [] } = output[file] ?? {};
      for (const other of [...imports, ...dynamicImports]) reached.add(other);
      if (file !== name && code.includes(planPrefix)) entry.code += eagerImport(name, file);
    }
  }
}
