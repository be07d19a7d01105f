// ES module loader hooks that serve the jobs module from its imprint, the saved copies of its source files. So a new
// executor runs the same version as the others, even after the files have changed.
// A preloaded compiler or tracer may have hooks behind these. It sees a file's original name, not that of the copy.

import { readFileSync } from 'node:fs';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { Imprint } from './imprint.ts';
import { copyOf, edge, hasChanged, readImprint } from './imprint.ts';
import { isKept } from './own-build.ts';
import type { Hook } from './register.ts';
import { after, either, hasPreloads } from './register.ts';

interface Resolved {
  readonly url: string;
  readonly format: string | undefined;
}

let dir = '';
let imprint: Imprint | undefined;

export function initialize(from: string): void {
  dir = from;
  imprint = readImprint(dir);
}

export const resolve: Hook = (name, context, next) => {
  if (isKept(name) || isRequired(context)) return next(name, context);
  const url = imprint?.imports[edge(pathOf(context.parentURL), name)] ?? copiedUrl(name, context.parentURL) ?? name;
  const copy = copyAt(url);
  if (copy === undefined) return next(url, context);
  // Node derives the module type from the name of the copy. For TypeScript, Node 20 leaves that to a compiler, which asks the disk.
  const format = copy.endsWith('.mts') || imprint?.names[pathOf(url)] !== undefined ? 'module' : undefined;
  return after(next(copy, context), (found: Partial<Resolved>) => {
    const kept = { ...found, url, format: formatOfJsx(copy) ?? found.format ?? format };
    if (!hasPreloads || !isAsBefore(url) || imprint?.names[pathOf(url)] !== undefined) return kept;
    // A tracer marks the URLs of the modules that it patches.
    const marked = (now: Partial<Resolved>): Resolved =>
      now.url !== undefined && pathOf(now.url) === pathOf(url) ? { ...kept, url: now.url } : kept;
    return either(
      () => after(next(name, context), marked),
      () => kept,
    );
  });
};

export const load: Hook = (url, context, next) => {
  if (isRequired(context)) return next(url, context);
  const names = imprint?.names[pathOf(url)];
  if (names !== undefined) return { format: 'module', source: facade(pathOf(url), names), shortCircuit: true };
  const copy = copyAt(url);
  if (copy === undefined) return next(url, context);
  if (hasPreloads && context.format?.startsWith('module') === true) {
    const fromCopy = (): unknown => loadWithSource(url, copy, (source) => next(url, { ...context, source }));
    // For a URL that it has marked, a tracer loads other files with the same context, and would get this source for them.
    const fromFile = (): unknown => after(next(url, context), (loaded) => (isAsBefore(url) ? loaded : fromCopy()));
    return url.includes('?') && isAsBefore(url) ? either(fromFile, fromCopy) : fromCopy();
  }
  // Node 20 would otherwise name the module after the copy.
  return after(next(copy, context), (loaded) => Object.assign(loaded, { responseURL: url }));
};

/** A call with this text is added to a source. It has no effect, and outlasts a compiler and its check of types. */
const sign = 'Muster loads a copy';

/** @throws Error if a later hook has not used the source of the copy, as one that reads the file itself. */
function loadWithSource(url: string, copy: string, next: (source: string) => unknown): unknown {
  return after(
    next(`${readFileSync(new URL(copy), 'utf8')}\n;globalThis.String('${sign}');`),
    (loaded: { readonly source?: unknown }) => {
      const { source } = loaded;
      const text = typeof source === 'string' ? source : new TextDecoder().decode((source ?? undefined) as Uint8Array);
      if (text.includes(sign)) return loaded;
      throw new Error(
        `A preloaded loader reads ${pathOf(url)} itself, so it cannot get the earlier version. Reload the node.`,
      );
    },
  );
}

/** Whether the module is loaded by `require`, which replay.ts handles. */
function isRequired({ conditions = [] }: Parameters<Hook>[1]): boolean {
  return conditions.includes('require');
}

/** A preloaded compiler would take the type of the package in which the copy lies. */
function formatOfJsx(copy: string): string | undefined {
  const kind = hasPreloads ? /\.([cm])\.[jt]sx$/.exec(copy)?.[1] : undefined;
  return kind && (kind === 'm' ? 'module' : 'commonjs');
}

function isAsBefore(url: string): boolean {
  return imprint !== undefined && !hasChanged(imprint, dir, pathOf(url));
}

function copyAt(url: string): string | undefined {
  const copy = imprint && copyOf(imprint, dir, pathOf(url));
  return copy && pathToFileURL(copy).href;
}

/** A compiler asks for other names than the written ones, such as `./a.ts` for `./a.js`. */
function copiedUrl(name: string, from: string = ''): string | undefined {
  const url = name.startsWith('.') && from.startsWith('file:') ? new URL(name, from).href : '';
  return copyAt(url) && url;
}

function pathOf(url: string = ''): string {
  return url.startsWith('file:') ? fileURLToPath(url) : '';
}

/**
 * Returns the source of an ES module that re-exports a CommonJS module. Otherwise Node would read the export names from
 * its file and from those that it re-exports, which may have changed or disappeared.
 */
function facade(path: string, names: readonly string[]): string {
  const place = JSON.stringify(path);
  return [
    "import { createRequire } from 'node:module';",
    `const whole = createRequire(${place})(${place});`,
    'const read = (name) => { try { if (Object.hasOwn(whole, name)) return whole[name]; } catch {} };',
    'export { whole as default };',
    ...names.map((name, at) => {
      const quoted = JSON.stringify(name);
      return `const _${at} = ${name === 'module.exports' ? 'whole' : `read(${quoted})`}; export { _${at} as ${quoted} };`;
    }),
  ].join('\n');
}
