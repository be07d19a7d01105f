// Bundles a jobs module with esbuild, for the framework plugins. The project's own files are bundled, installed
// packages stay external, and paths to assets are corrected.
import { badOptions, ClusterError, messageOf, orUndefined } from '@muster/base';
import type * as Esbuild from 'esbuild';
import { existsSync, readFileSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { dirname, join, relative, resolve, sep } from 'node:path';
import type { Packages } from './packages.ts';
import { findPackage, foldersAbove, manifestOf } from './packages.ts';
import type { Plan } from './plan.ts';
import { relativeUrl } from './plan.ts';

interface Bundle {
  readonly code: string;
  /** The files that it was made of. */
  readonly inputs: readonly string[];
}

interface Target {
  readonly outfile: string;
  /** Gets the installed packages that the bundle imports. */
  readonly packages: Packages;
  /** The URL at which the bundle will find a file or folder that a source names. */
  readonly urlOf: (asset: string) => string;
}

const fixed = {
  bundle: true,
  platform: 'node',
  format: 'esm',
  target: 'node20',
  sourcemap: 'inline',
  sourcesContent: false,
  // Errors have the names of their classes.
  keepNames: true,
  // For CommonJS files, and for `withAssets`.
  define: { __dirname: 'import.meta.dirname', __filename: 'import.meta.filename' },
  banner: {
    js: `const require = process.getBuiltinModule('node:module').createRequire(import.meta.filename);
const __musterPath = (url) => require('node:url').fileURLToPath(new URL(url, import.meta.url));`,
  },
  write: false,
  metafile: true,
  logLevel: 'silent',
} as const;

/**
 * Bundles the project's own files of a jobs module into one module, in memory.
 * @throws ClusterError `bad_options` without the module or esbuild; `unavailable` if the module does not compile
 */
export async function bundle(plan: Plan, { outfile, packages, urlOf }: Target): Promise<Bundle> {
  const { source, root, aliases } = plan;
  if (!existsSync(source))
    throw badOptions(`The jobs module ${source} does not exist. Correct the URL in Cluster.start.`);
  const esbuild = orUndefined(() => createRequire(join(root, 'package.json'))('esbuild') as typeof Esbuild);
  if (esbuild === undefined)
    throw badOptions(`Muster's plugin needs esbuild. Run "npm install -D esbuild" in ${root}.`);
  const setup = (build: Esbuild.PluginBuild): void => {
    build.onResolve({ filter: /^[\w@]/ }, external(plan, packages));
    build.onLoad({ filter: /\.[cm]?[jt]sx?$/, namespace: 'file' }, ({ path }) => withAssets(path, urlOf));
  };
  try {
    const { outputFiles, metafile } = await esbuild.build({
      ...fixed,
      entryPoints: [source],
      absWorkingDir: root,
      outfile,
      alias: aliases,
      plugins: [{ name: 'muster', setup }],
    });
    const code = outputFiles[0]?.text ?? '';
    addRequired(code, plan, packages);
    return {
      code,
      inputs: Object.keys(metafile.inputs).map((file) => resolve(root, file)),
    };
  } catch (cause) {
    const advice = messageOf(cause).includes('Could not resolve')
      ? '\nInstall that package, or add that alias to "paths" in tsconfig.json. Jobs cannot import virtual modules such as $env/static or #imports.'
      : '';
    throw new ClusterError('unavailable', `The jobs module ${source} does not compile. ${messageOf(cause)}${advice}`, {
      cause,
    });
  }
}

/** The first two arguments of `join(__dirname, 'name')`. */
const relativePath = /(?<=\()(?:__dirname|import\.meta\.dirname),\s*["']([^/"'][^"']*)["'](?=\s*[,)])/g;

/** Corrects the URLs and paths in a source file for the bundle's place. A folder above that file, such as the project, is no asset. */
function withAssets(file: string, urlOf: Target['urlOf']): Esbuild.OnLoadResult {
  const corrected = (write: (url: string) => string) => (whole: string, path: string) => {
    const asset = resolve(dirname(file), path);
    if (!existsSync(asset) || foldersAbove(file).includes(asset)) return whole;
    return write(JSON.stringify(urlOf(asset) + (path.endsWith('/') ? '/' : '')));
  };
  const asUrl = corrected((url) => `new URL(${url}, import.meta.url)`);
  const asPath = corrected((url) => `__musterPath(${url})`);
  const contents = readFileSync(file, 'utf8').replaceAll(new RegExp(relativeUrl, 'g'), asUrl);
  return { contents: contents.replaceAll(relativePath, asPath), loader: 'default' };
}

/** Packages that a job loads without `import`: by `createRequire`, by `resolve`, or as a transport of pino. */
function addRequired(code: string, { source }: Plan, packages: Packages): void {
  for (const [, name = ''] of code.matchAll(/(?:(?:require\d*|resolve|\))\(|target: )"((?:@[\w.-]+\/)?\w[\w.-]*)/g)) {
    const folder = name === 'muster' || packages.has(name) ? undefined : findPackage(name, dirname(source));
    if (folder !== undefined) packages.set(name, folder);
  }
}

/** Installed packages stay outside, since they may have addons and files. Those of a workspace may be TypeScript, and are bundled. */
function external({ aliases }: Plan, packages: Packages) {
  return ({ path, resolveDir }: Esbuild.OnResolveArgs): Esbuild.OnResolveResult | undefined => {
    const [name = ''] = /^(?:@[^/]+\/)?[^/]+/.exec(path) ?? [];
    if (name === 'muster') return { external: true };
    const folder = isBuiltin(path) || name in aliases ? undefined : findPackage(name, resolveDir);
    // Only one version can have the name.
    if (!folder?.includes('node_modules') || (packages.get(name) ?? folder) !== folder) return undefined;
    packages.set(name, folder);
    if (path === name || manifestOf(folder).exports) return { external: true };
    // Bundlers find `lodash/chunk`, but Node wants its ending.
    const file = createRequire(join(resolveDir, 'index.js')).resolve(path);
    return { external: true, path: `${name}/${relative(folder, file).replaceAll(sep, '/')}` };
  };
}
