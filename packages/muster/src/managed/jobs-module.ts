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

/** Source maps slow the start of each executor, so only a module that has one gets them. The node says what is wrong with a missing file. */
export function withSourceMaps(module: string, execArgv: readonly string[] = []): readonly string[] {
  const hasMap = /^\/\/# sourceMappingURL=/m.test(orUndefined(() => readFileSync(module, 'utf8')) ?? '');
  return hasMap ? ['--enable-source-maps', ...execArgv] : execArgv;
}
