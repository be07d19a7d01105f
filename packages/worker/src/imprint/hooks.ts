/** Gives Node the modules of an imprint that it imports. */
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { Imprint } from './imprint.ts';
import { copyOf, edge, readImprint } from './imprint.ts';
import { isKept } from './own-build.ts';
import type { Hook } from './register.ts';
import { after } from './register.ts';

let dir = '';
let imprint: Imprint | undefined;

export function initialize(from: string): void {
  dir = from;
  imprint = readImprint(dir);
}

export const resolve: Hook = (name, context, next) => {
  if (isKept(name) || isRequired(context)) return next(name, context);
  const url = imprint?.imports[edge(pathOf(context.parentURL), name)] ?? name;
  const copy = copyAt(url);
  if (copy === undefined) return next(url, context);
  // Node derives the module type from the name of the copy. For TypeScript, Node 20 leaves that to a compiler, which asks the disk.
  const format = copy.endsWith('.mts') ? 'module' : undefined;
  return after(next(copy, context), (found) => ({
    ...found,
    url,
    format: (found as { format?: string }).format ?? format,
  }));
};

export const load: Hook = (url, context, next) => {
  if (isRequired(context)) return next(url, context);
  const names = imprint?.names[pathOf(url)];
  if (names !== undefined) return { format: 'module', source: facade(pathOf(url), names), shortCircuit: true };
  const copy = copyAt(url);
  if (copy === undefined) return next(url, context);
  // Node 20 would otherwise name the module after the copy.
  return after(next(copy, context), (loaded) => Object.assign(loaded, { responseURL: url }));
};

/** `replay` looks after what is required. */
function isRequired({ conditions = [] }: Parameters<Hook>[1]): boolean {
  return conditions.includes('require');
}

function copyAt(url: string): string | undefined {
  const copy = imprint && copyOf(imprint, dir, pathOf(url));
  return copy && pathToFileURL(copy).href;
}

function pathOf(url: string = ''): string {
  return url.startsWith('file:') ? fileURLToPath(url) : '';
}

/**
 * Node would look for the export names of a CommonJS module in its file and in those that it exports again, and then run what it has read.
 * Any of them may have changed or disappeared.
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
