// Bundles a jobs module with esbuild, for the framework plugins. The project's own files are bundled, installed
// packages stay external, and paths keep their meaning (places.ts).
import { badOptions, ClusterError, messageOf, orUndefined } from '@muster/base';
import { projectOf } from '@muster/base/files';
import type { Syntax } from '@muster/workflow/syntax';
import { calledBy, keyOf } from '@muster/workflow/syntax';
import type * as Esbuild from 'esbuild';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { dirname, join, relative, resolve, sep } from 'node:path';
import type { Packages } from './packages.ts';
import { findPackage, manifestOf } from './packages.ts';
import type { Plan } from './plan.ts';
import { inStandIn, placesCode, within, withPlaces } from './places.ts';
import { SourceFile } from './source-file.ts';

interface Bundle {
  readonly code: string;
  /** The files that it was made of. */
  readonly inputs: readonly string[];
  /** The files that its code names, by their paths from the bundle. A server without the project needs them there. */
  readonly files: ReadonlyMap<string, string>;
  /** The folders of those sources that ask for their place, as seen by such a server. */
  readonly folders: ReadonlySet<string>;
  /** Whether it has queues or reminders, which run without a call. */
  readonly runsByItself: boolean;
}

interface Target {
  readonly outfile: string;
  /** Gets the installed packages that the bundle imports. */
  readonly packages: Packages;
  /** Whether the bundle may be moved, with or without the project. */
  readonly isShipped: boolean;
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
  write: false,
  metafile: true,
  logLevel: 'silent',
} as const;

const standIn = 'project';
/** For CommonJS files. */
const requireCode = "const require = process.getBuiltinModule('node:module').createRequire(import.meta.filename);";

/**
 * Bundles the project's own files of a jobs module into one module, in memory.
 * @throws ClusterError `bad_options` without the module or esbuild; `unavailable` if the module does not compile
 */
export async function bundle(plan: Plan, target: Target): Promise<Bundle> {
  const { source, root, aliases } = plan;
  const { outfile, packages } = target;
  if (!existsSync(source))
    throw badOptions(`The jobs module ${source} does not exist. Correct the URL in Cluster.start.`);
  const esbuild = orUndefined(() => createRequire(join(root, 'package.json'))('esbuild') as typeof Esbuild);
  if (esbuild === undefined)
    throw badOptions(`Muster's plugin needs esbuild. Run "npm install -D esbuild" in ${root}.`);
  const { plugin, prelude, files, folders } = places(plan, target);
  try {
    const { outputFiles, metafile } = await esbuild.build({
      ...fixed,
      entryPoints: [source],
      absWorkingDir: root,
      outfile,
      alias: aliases,
      banner: { js: `${requireCode}\n${prelude}` },
      plugins: [imports(plan, packages), plugin],
    });
    const code = outputFiles[0]?.text ?? '';
    const built = new SourceFile(outfile, code);
    addRequired(built, plan, packages);
    const inputs = Object.keys(metafile.inputs).map((file) => resolve(root, file));
    return { code, inputs, files, folders, runsByItself: built.nodes.some(isQueueOrReminder) };
  } catch (cause) {
    const advice = messageOf(cause).includes('Could not resolve')
      ? '\nInstall that package, or add that alias to "paths" in tsconfig.json. Jobs cannot import virtual modules such as $env/static or #imports.'
      : '';
    throw new ClusterError('unavailable', `The jobs module ${source} does not compile. ${messageOf(cause)}${advice}`, {
      cause,
    });
  }
}

/** The plugin that keeps the meaning of paths, the code that its rewrites need, and what they find during the build. */
function places({ root, source, copy }: Plan, { outfile, isShipped }: Target) {
  const project = realpathSync(projectOf(root));
  const prelude = placesCode({
    project: isShipped ? within(realpathSync(dirname(outfile)), project) : project,
    copy: copy && join(sep, copy),
    source: within(project, realpathSync(source)),
    standIn,
  });
  const files = new Map<string, string>();
  const folders = new Set<string>();
  const load = ({ path }: Esbuild.OnLoadArgs): Esbuild.OnLoadResult | undefined => {
    const placed = withPlaces(path, readFileSync(path, 'utf8'), project);
    if (placed === undefined) return undefined;
    for (const file of placed.files) files.set(join(standIn, inStandIn(project, file)), file);
    folders.add(join(standIn, inStandIn(project, dirname(path))));
    return { contents: placed.code, loader: 'default' };
  };
  const setup = (build: Esbuild.PluginBuild): void =>
    build.onLoad({ filter: /\.[cm]?[jt]sx?$/, namespace: 'file' }, load);
  return { plugin: { name: 'muster-places', setup }, prelude, files, folders };
}

/** The plugin that resolves the framework's virtual modules, and installed packages. */
function imports(plan: Plan, packages: Packages): Esbuild.Plugin {
  const { modules, root } = plan;
  const namespace = 'virtual';
  const setup = (build: Esbuild.PluginBuild): void => {
    build.onResolve({ filter: /^[\w@$]/ }, (args) =>
      Object.hasOwn(modules, args.path) ? { path: args.path, namespace } : external(args, plan, packages),
    );
    build.onLoad({ filter: /./, namespace }, ({ path }) => ({ contents: modules[path] ?? '', resolveDir: root }));
  };
  return { name: 'muster-imports', setup };
}

function isQueueOrReminder({ source, property }: Syntax): boolean {
  return source?.value === 'muster/queue' || property?.name === 'remind';
}

/** Packages that a job loads without `import`: by `createRequire`, by `resolve`, or as a transport of pino. */
function addRequired(built: SourceFile, { source }: Plan, packages: Packages): void {
  for (const node of built.nodes) {
    const loads =
      ['resolve', '__require'].includes(calledBy(node)) || built.nameOf(node.callee) === 'globalThis.require';
    const isTarget = node.type === 'Property' && keyOf(node) === 'target';
    if (!loads && !isTarget) continue;
    const name = packageOf(built.textOf(loads ? node.arguments?.[0] : (node.value as Syntax)) ?? '');
    if (name === '') continue;
    const folder = name === 'muster' || packages.has(name) ? undefined : findPackage(name, dirname(source));
    if (folder !== undefined) packages.set(name, folder);
  }
}

/** Empty: this names a file. */
function packageOf(specifier: string): string {
  return /^(?:@[^/]+\/)?\w[^/]*/.exec(specifier)?.[0] ?? '';
}

/** Installed packages stay outside, since they may have addons and files. Those of a workspace may be TypeScript, and are bundled. */
function external(
  { path, resolveDir }: Esbuild.OnResolveArgs,
  { aliases }: Plan,
  packages: Packages,
): Esbuild.OnResolveResult | undefined {
  const name = packageOf(path);
  if (name === 'muster') return { external: true };
  const folder = name === '' || isBuiltin(path) || name in aliases ? undefined : findPackage(name, resolveDir);
  // Only one version can have the name.
  if (!folder?.includes('node_modules') || (packages.get(name) ?? folder) !== folder) return undefined;
  packages.set(name, folder);
  if (path === name || manifestOf(folder).exports) return { external: true };
  // Bundlers find `lodash/chunk`, but Node wants its ending.
  const file = createRequire(join(resolveDir, 'index.js')).resolve(path);
  return { external: true, path: `${name}/${relative(folder, file).replaceAll(sep, '/')}` };
}
