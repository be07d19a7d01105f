// Makes `import` and `require` load the saved copies (the imprint) of a jobs module's files instead of the files on
// disk. It registers hooks.ts for ES modules, and patches Node's CommonJS loader.

import fs from 'node:fs';
import Module, { createRequire } from 'node:module';
import { dirname, extname, isAbsolute, resolve as resolvePath } from 'node:path';
import { fileURLToPath } from 'node:url';
import { types } from 'node:util';
import * as hooks from './hooks.ts';
import type { Imprint } from './imprint.ts';
import { copyOf, edge, hasChanged } from './imprint.ts';
import { isKept } from './own-build.ts';
import { hasHooksInThread, registerHooks } from './register.ts';
import { prepareFor } from './typescript.ts';

/** The internals of Node's CommonJS loader that compilers of other languages also use. */
interface CommonJs {
  _resolveFilename(name: string, parent: { readonly filename?: string } | undefined, ...more: unknown[]): string;
}

interface CompiledModule extends NodeJS.Module {
  load(path: string): void;
  _compile(source: string, path: string, ...more: unknown[]): unknown;
}

/** The suffixes that `require` and `tsx` try after a name. */
const endings = ['', '.js', '.json', '.ts', '/index.js', '/index.json', '/index.ts'];

/** From now on, the files of an imprint are loaded as they were, under their original names. */
export async function replay(imprint: Imprint, dir: string): Promise<void> {
  registerHooks(new URL('./hooks.js', import.meta.url), hooks, dir);
  // A compiler gets imported files from these hooks, and must be there before its loaders for `require` can be wrapped.
  const isCompiled = await prepareFor(imprint.entry);
  const commonJs = Module as unknown as CommonJs;
  const resolve = commonJs._resolveFilename.bind(commonJs);
  commonJs._resolveFilename = (name, parent, ...more) => {
    if (isKept(name) || namesPaths(more[1])) return resolve(name, parent, ...more);
    const from = parent?.filename ?? '';
    try {
      return (
        imprint.requires[edge(from, name)] ??
        (Object.hasOwn(imprint.copies, name) ? name : resolve(name, parent, ...more))
      );
    } catch (error) {
      // A name that was computed, of a file that is gone.
      const paths =
        name.startsWith('.') || isAbsolute(name) ? endings.map((end) => resolvePath(dirname(from), name + end)) : [];
      const found = paths.find((path) => Object.hasOwn(imprint.copies, path));
      if (found === undefined) throw error;
      return found;
    }
  };
  // Around all loaders, also those that the jobs module registers itself.
  const modules = Module.prototype as CompiledModule;
  const loadFile = modules.load;
  modules.load = function (path) {
    const copy = copyOf(imprint, dir, path);
    if (copy === undefined) loadFile.call(this, path);
    else readingCopy(this, path, copy, () => loadFile.call(this, path));
  };
  // oxlint-disable-next-line typescript/no-deprecated -- Node keeps it for all who do this
  const { extensions } = createRequire(import.meta.url);
  const loaders = Object.fromEntries(Object.getOwnPropertyNames(extensions).map((name) => [name, extensions[name]]));
  for (const [extension, load] of Object.entries(loaders)) {
    extensions[extension] = (module, path) => {
      const copy = copyOf(imprint, dir, path);
      if (copy === undefined || (isCompiled && !path.endsWith('.json'))) return load?.(module, path);
      const compiling = module as CompiledModule;
      const compile = compiling._compile.bind(module);
      compiling._compile = (source, _copy, ...more) => compile(source, path, ...more);
      (loaders[extname(copy)] ?? loaders['.js'])?.(module, copy);
    };
  }
}

/**
 * On Node 20, what a required ES module imports does not pass the hooks.
 * @throws Error if this process has thus loaded a file that has changed.
 */
export function checkRequiredModules(imprint: Imprint, dir: string): void {
  if (hasHooksInThread) return;
  const { cache } = createRequire(import.meta.url);
  const edges = Object.entries(imprint.imports).map(([key, url]) => [key.split('\n', 1)[0], url] as const);
  // Grows during the loop.
  const paths = new Set(Object.keys(cache).filter((path) => types.isModuleNamespaceObject(cache[path]?.exports)));
  for (const path of paths)
    for (const [from, url] of edges) {
      if (from !== path) continue;
      const imported = fileURLToPath(url);
      if (hasChanged(imprint, dir, imported))
        throw new Error(
          `Before version 22.15, Node cannot load the earlier version of ${imported}, since an ES module that is required imports it. Reload the node.`,
        );
      paths.add(imported);
    }
}

/** With the option `paths` of `require.resolve`, a name means another file than the one that was recorded. */
function namesPaths(options: unknown): boolean {
  return (options as { readonly paths?: unknown } | undefined)?.paths !== undefined;
}

/**
 * Runs `load` while `fs.readFileSync` returns the copy for `path`, since a compiler reads the file itself. Under the
 * copy's name, it would miss the project's options and put that name into stacks.
 */
function readingCopy(module: CompiledModule, path: string, copy: string, load: () => unknown): void {
  const { readFileSync } = fs;
  const compile = module._compile.bind(module);
  const readCopy = ((file, options) => readFileSync(file === path ? copy : file, options)) as typeof readFileSync;
  // The module may put a function of its own there.
  const restore = (): void => void (fs.readFileSync === readCopy && (fs.readFileSync = readFileSync));
  fs.readFileSync = readCopy;
  module._compile = (...given) => (restore(), compile(...given));
  try {
    load();
  } finally {
    restore();
  }
}
