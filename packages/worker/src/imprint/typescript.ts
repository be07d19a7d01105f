// Imports a user's module that may be TypeScript, with the project's `tsx` or `ts-node` where Node cannot run it alone.

/* oxlint-disable no-restricted-globals -- this shell sets up the loader of its process */
import { orUndefined } from '@muster/base';
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { tellHooks } from './register.ts';

const typeScript = /\.(?:[cm]?ts|tsx)$/;

/** An option of Node with which the user has chosen a compiler. */
const ownCompiler =
  /(?:^|\s)(?:--(?:experimental-)?loader\b|(?:-r|--require|--import)[=\s](?:\S*[/@"])?(?:tsx|ts-node|swc|esbuild|jiti|tsimp)\b)/;

/** Whether `tsx` was loaded. Undefined: not tried yet. */
let hasTsx: Promise<boolean> | undefined;

/** Imports a module of the user, which may be TypeScript. @throws what the import throws; an error that says what to install */
export async function importModule(url: string): Promise<object> {
  const isCompiled = await prepareFor(url);
  try {
    return (await import(url)) as object;
  } catch (error) {
    // Loaded only when needed. The files of Muster may be away as well.
    const advice = await import('./advice.ts').catch(() => undefined);
    const advised = advice?.typeScriptAdvice(error, url, stripsTypes());
    const required = advised && requireWithTsNode(url);
    if (required !== undefined) return required;
    const [config] = above(fileURLToPath(url), 'tsconfig.json');
    throw advice?.aliasAdvice(error, config) ?? (isCompiled ? error : (advised ?? error));
  }
}

/** CommonJS projects, as those of NestJS and ts-jest, often have `ts-node`, which only works for `require`. Undefined: it cannot help. */
function requireWithTsNode(url: string): object | undefined {
  const module = fileURLToPath(url);
  const [project] = above(module, 'package.json');
  if (!/\.c?ts$/.test(module) || project === undefined || /"type"\s*:\s*"module"/.test(readFileSync(project, 'utf8')))
    return undefined;
  const require = createRequire(module);
  if (orUndefined(() => require.resolve('ts-node')) === undefined) return undefined;
  const tsNode = require('ts-node') as { register(options: object): unknown };
  if (!(Symbol.for('ts-node.register.instance') in process))
    tsNode.register({ transpileOnly: true, projectSearchDir: dirname(module) });
  return require(module) as object;
}

/** Lets the project's `tsx` compile what this process loads from now on, if the module needs that. Resolves with whether there is a compiler. */
export async function prepareFor(url: string): Promise<boolean> {
  if (ownCompiler.test([...process.execArgv, process.env['NODE_OPTIONS']].join(' '))) return true;
  if (!typeScript.test(url)) return false;
  return (hasTsx ??= useTsx(fileURLToPath(url)));
}

async function useTsx(module: string): Promise<boolean> {
  const tsx = tsxFor(module, stripsTypes());
  if (tsx === undefined) return false;
  // It would look in the working directory, which is a temporary one.
  const [config] = above(module, 'tsconfig.json');
  if (config !== undefined) tellHooks('TSX_TSCONFIG_PATH', (process.env['TSX_TSCONFIG_PATH'] ??= config));
  await import(pathToFileURL(tsx).href);
  return true;
}

/** The path of `tsx`, if it is to compile this module. Where Node can do without, a `tsx` that only came with another package does not count. */
export function tsxFor(module: string, canDoWithout: boolean): string | undefined {
  try {
    if (canDoWithout && !module.endsWith('.tsx') && !above(module, 'package.json').some(namesTsx)) return undefined;
    return createRequire(module).resolve('tsx');
  } catch {
    return undefined;
  }
}

function namesTsx(file: string): boolean {
  const { dependencies, devDependencies } = JSON.parse(readFileSync(file, 'utf8')) as Record<string, object>;
  return 'tsx' in { ...dependencies, ...devDependencies };
}

/** The files of this name in the folders above a path, the nearest first. */
export function above(path: string, name: string): string[] {
  const dir = dirname(path);
  if (dir === path) return [];
  return [...(existsSync(join(dir, name)) ? [join(dir, name)] : []), ...above(dir, name)];
}

function stripsTypes(): boolean {
  return Boolean((process.features as { readonly typescript?: unknown }).typescript);
}
