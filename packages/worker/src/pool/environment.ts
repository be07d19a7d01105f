// Builds the environment of executors from the node's: removes secrets and debugger ports, and makes the paths of
// preloaded modules absolute.

import { resolve, sep } from 'node:path';
import { pathToFileURL } from 'node:url';
import { looksLikeRoleKey, secretsIn } from '@muster/rexi';

/** Which variables of the node's environment its jobs see. */
export interface EnvironmentRules {
  /** Names of the variables that jobs see, whatever their values are. Undefined: all variables, without Muster's secrets. */
  readonly names?: readonly string[] | undefined;
  /** The secrets of the node. A variable that has one of them as its value is left out. */
  readonly secrets?: readonly string[] | undefined;
}

/** A chaos lab keeps jobs away from real data with these, even if no other variable reaches them. */
const always = ['MUSTER_CHAOS_DATA', 'MUSTER_CHAOS_BEGAN'];

/**
 * Options that open a port for a debugger. The node has taken that port, or waits for its own debugger. `--node-options` can open
 * another port for executors.
 */
const debugging = /(?:^|\s)--(?:(?:inspect|debug)-port(?:=|\s+)\S+|inspect(?:-brk|-wait)?(?:=\S+)?(?=\s|$))/g;

/** An option for a module that Node loads first, and a relative path to it. Arguments are separated by NUL. */
const preload = /((?:^|[\s\0])(?:-r|--require|--import|--loader|--experimental-loader)[=\s\0])(\.\.?[/\\][^\s\0]*)/g;

/** Such an option with the name of a package. */
const packagePreload = /(?:^|\s)(?:-r|--require|--import|--loader|--experimental-loader)[=\s](?![./]|\w+:)/;

/** Whether options of Node name a package that Node loads first. Programs find it only below a directory with its `node_modules`. */
export function preloadsPackage(options: readonly string[]): boolean {
  return packagePreload.test(options.join(' '));
}

/**
 * Makes paths in options of Node absolute. They are relative to the node's directory, and programs that jobs start with the same options
 * run in another one. `spell` formats a path, for example with quotes.
 */
export function withAbsolutePaths(
  options: readonly string[],
  directory: string,
  spell: (path: string) => string = String,
): string[] {
  const absolute = (_: string, option: string, path: string): string => {
    const whole = resolve(directory, path);
    // An import would take the letter of a drive for the scheme of a URL.
    return `${option}${spell(sep === '/' || /-r(?:equire)?.$/s.test(option) ? whole : pathToFileURL(whole).href)}`;
  };
  return options.length === 0 ? [] : options.join('\0').replaceAll(preload, absolute).split('\0');
}

/** Node splits `NODE_OPTIONS` at spaces outside of quotes. Within them, a backslash escapes. */
function quoted(path: string): string {
  return /[ "]/.test(path) ? `"${path.replaceAll(/["\\]/g, '\\$&')}"` : path;
}

/** Makes `path` the first preloaded module. Node loads what `NODE_OPTIONS` requires before anything else. */
export function withFirstPreload(env: NodeJS.ProcessEnv, path: string | undefined): NodeJS.ProcessEnv {
  if (path === undefined) return env;
  return { ...env, NODE_OPTIONS: `--require ${JSON.stringify(path)} ${env['NODE_OPTIONS'] ?? ''}` };
}

/** Windows ignores the case of names, and spells `PATH` as `Path`. */
function isSameVariable(one: string, other: string): boolean {
  return one === other || (sep !== '/' && one.toUpperCase() === other.toUpperCase());
}

/** The environment of an executor, for a node in this directory. Its jobs inherit it, and so do the programs that they start. */
export function environmentOfJobs(
  ofNode: Readonly<NodeJS.ProcessEnv>,
  directory: string,
  { names, secrets = [] }: EnvironmentRules = {},
): NodeJS.ProcessEnv {
  const isSecret = (value: string): boolean =>
    secretsIn(value).some((one) => secrets.includes(one)) || looksLikeRoleKey(value);
  const seen: NodeJS.ProcessEnv = {};
  for (const [name, value = ''] of Object.entries(ofNode))
    if (
      always.includes(name) ||
      (names === undefined ? !isSecret(value) : names.some((one) => isSameVariable(one, name)))
    )
      seen[name] = value;
  const { NODE_OPTIONS: options } = seen;
  if (options !== undefined)
    seen['NODE_OPTIONS'] = withAbsolutePaths([options.replaceAll(debugging, '').trim()], directory, quoted).join();
  return seen;
}
