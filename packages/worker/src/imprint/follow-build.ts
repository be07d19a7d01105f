import Module from 'node:module';
import { fileURLToPath } from 'node:url';
import { insideOwn, isMuster } from './own-build.ts';
import * as hooks from './own-hooks.ts';
import { registerHooks } from './register.ts';

type Resolve = (name: string, parent: unknown, isMain: boolean, options?: object) => string;

/** Makes the jobs module at this URL import and require the muster packages that this process runs. */
export function followBuild(jobs: string): void {
  registerHooks(new URL('./own-hooks.js', import.meta.url), hooks, jobs);
  const commonJs = Module as unknown as { _resolveFilename: Resolve };
  const resolve = commonJs._resolveFilename.bind(commonJs);
  commonJs._resolveFilename = (name, parent, isMain, options) => {
    if (!isMuster(name)) return resolve(name, parent, isMain, options);
    try {
      return resolve(name, parent, isMain, { ...options, paths: [fileURLToPath(new URL('.', insideOwn))] });
    } catch {
      return resolve(name, parent, isMain, options);
    }
  };
}
