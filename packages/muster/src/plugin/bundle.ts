import { badOptions, ClusterError, messageOf, orUndefined } from '@muster/base';
import type * as Esbuild from 'esbuild';
import { existsSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { join, relative, resolve, sep } from 'node:path';
import type { Packages } from './packages.ts';
import { findPackage, manifestOf } from './packages.ts';
import type { Plan } from './plan.ts';

interface Bundle {
  readonly code: string;
  /** The files that it was made of. */
  readonly inputs: readonly string[];
}

/** For the CommonJS files in a bundle. */
const banner = "const require = process.getBuiltinModule('node:module').createRequire(import.meta.filename);";

/**
 * Joins the project's own files into one module, which is meant for `outfile`. Adds the installed packages that it imports to `packages`.
 * @throws ClusterError `bad_options` without the module or esbuild; `unavailable` if the module does not compile
 */
export async function bundle(plan: Plan, outfile: string, packages: Packages): Promise<Bundle> {
  const { source, root, aliases } = plan;
  if (!existsSync(source))
    throw badOptions(`The jobs module ${source} does not exist. Correct the URL in Cluster.start.`);
  const esbuild = orUndefined(() => createRequire(join(root, 'package.json'))('esbuild') as typeof Esbuild);
  if (esbuild === undefined)
    throw badOptions(`Muster's plugin needs esbuild. Run "npm install -D esbuild" in ${root}.`);
  try {
    const { outputFiles, metafile } = await esbuild.build({
      entryPoints: [source],
      absWorkingDir: root,
      outfile,
      alias: aliases,
      bundle: true,
      platform: 'node',
      format: 'esm',
      target: 'node20',
      sourcemap: 'inline',
      sourcesContent: false,
      banner: { js: banner },
      write: false,
      metafile: true,
      logLevel: 'silent',
      plugins: [{ name: 'muster', setup: (build) => build.onResolve({ filter: /^[\w@]/ }, external(plan, packages)) }],
    });
    return {
      code: outputFiles[0]?.text ?? '',
      inputs: Object.keys(metafile.inputs).map((file) => resolve(root, file)),
    };
  } catch (cause) {
    const advice = messageOf(cause).includes('Could not resolve')
      ? '\nInstall that package, or add that alias to "paths" in tsconfig.json. Jobs cannot import virtual modules such as $env or #imports.'
      : '';
    throw new ClusterError('unavailable', `The jobs module ${source} does not compile. ${messageOf(cause)}${advice}`, {
      cause,
    });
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
