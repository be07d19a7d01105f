import fs from 'node:fs';
import Module, { createRequire } from 'node:module';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import * as hooks from './hooks.ts';
import type { Imprint } from './imprint.ts';
import { copyOf, edge } from './imprint.ts';
import { isKept } from './own-build.ts';
import { registerHooks } from './register.ts';
import { prepareFor } from './typescript.ts';

/** The internals of Node's CommonJS loader that compilers of other languages also use. */
interface CommonJs {
  _resolveFilename(name: string, parent: { readonly filename?: string } | undefined, ...more: unknown[]): string;
}

interface CompiledModule extends NodeJS.Module {
  _compile(source: string, path: string, ...more: unknown[]): unknown;
}

/** From now on, the files of an imprint are loaded as they were, under their original names. */
export async function replay(imprint: Imprint, dir: string): Promise<void> {
  registerHooks(new URL('./hooks.js', import.meta.url), hooks, dir);
  // A compiler gets imported files from these hooks, and must be there before its loaders for `require` can be wrapped.
  const isCompiled = await prepareFor(imprint.entry);
  const commonJs = Module as unknown as CommonJs;
  const resolve = commonJs._resolveFilename.bind(commonJs);
  // In a CommonJS project, a compiler makes `require` of `import`.
  const imported = (key: string): string | undefined => {
    const url = imprint.imports[key];
    return url !== undefined && /\.(?:[cm]?ts|tsx)$/.test(url) ? fileURLToPath(url) : undefined;
  };
  commonJs._resolveFilename = (name, parent, ...more) =>
    (isKept(name) || namesPaths(more[1]) ? resolve(name, parent, ...more) : undefined) ??
    imprint.requires[edge(parent?.filename ?? '', name)] ??
    (isCompiled ? imported(edge(parent?.filename ?? '', name)) : undefined) ??
    (Object.hasOwn(imprint.copies, name) ? name : resolve(name, parent, ...more));
  // oxlint-disable-next-line typescript/no-deprecated -- Node keeps it for all who do this
  const { extensions } = createRequire(import.meta.url);
  const loaders = Object.fromEntries(Object.getOwnPropertyNames(extensions).map((name) => [name, extensions[name]]));
  for (const [extension, load] of Object.entries(loaders)) {
    extensions[extension] = (module, path) => {
      const copy = copyOf(imprint, dir, path);
      if (copy === undefined) return load?.(module, path);
      const compiling = module as CompiledModule;
      if (isCompiled && /\.(?:[cm]?ts|tsx)$/.test(path))
        return readingCopy(compiling, path, copy, () => load?.(module, path));
      const compile = compiling._compile.bind(module);
      compiling._compile = (source, _copy, ...more) => compile(source, path, ...more);
      (loaders[extname(copy)] ?? loaders['.js'])?.(module, copy);
    };
  }
}

/** With the option `paths` of `require.resolve`, a name means another file than the one that was recorded. */
function namesPaths(options: unknown): boolean {
  return (options as { readonly paths?: unknown } | undefined)?.paths !== undefined;
}

/** A compiler reads the file itself. Under the name of the copy, it would miss the project's options and put that name into stacks. */
function readingCopy(module: CompiledModule, path: string, copy: string, load: () => unknown): void {
  const { readFileSync } = fs;
  const compile = module._compile.bind(module);
  const restore = (): void => void (fs.readFileSync = readFileSync);
  fs.readFileSync = ((file, options) => readFileSync(file === path ? copy : file, options)) as typeof readFileSync;
  module._compile = (...given) => (restore(), compile(...given));
  try {
    load();
  } catch (error) {
    restore();
    throw error;
  }
}
