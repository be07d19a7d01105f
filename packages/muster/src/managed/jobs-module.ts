// Resolves the option `jobs` of `Cluster.start` and `Cluster.local` to a file, and enables its source maps.
import { orUndefined } from '@muster/base';
import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** Finds the file of a jobs module. A service uses the same name whether it was compiled or runs from its sources. */
export function moduleOf(jobs: string | URL): string {
  // A bundler may have turned the URL into that of an asset for browsers.
  const isFileUrl = jobs instanceof URL ? jobs.protocol === 'file:' : /^file:\/\/[^?#]*$/.test(jobs);
  const module = isFileUrl ? fileURLToPath(jobs) : String(jobs);
  const source = module.replace(/js$/, 'ts');
  return !existsSync(module) && existsSync(source) ? source : module;
}

/**
 * Adds `--enable-source-maps` if the module has a source map. The flag slows the start of each executor. A missing file
 * is left for the node to report.
 */
export function withSourceMaps(module: string, execArgv: readonly string[] = []): readonly string[] {
  const hasMap = /^\/\/# sourceMappingURL=/m.test(orUndefined(() => readFileSync(module, 'utf8')) ?? '');
  return hasMap ? ['--enable-source-maps', ...execArgv] : execArgv;
}
