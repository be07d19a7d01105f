import { parseArgs, type ParseArgsConfig } from 'node:util';
// By the package's name, so that its main entry stays one file.
import { ClusterError, isInteger } from '@muster/base';

/** Kinds of options: `--name VALUE`, the same any number of times, and `--name` alone. */
export const text = { type: 'string' } as const;
export const texts = { type: 'string', multiple: true } as const;
export const flag = { type: 'boolean' } as const;

/** Node's `parseArgs`. @throws ClusterError `bad_options` with one sentence */
export function parseCommandLine<const Config extends ParseArgsConfig>(
  config: Config,
): ReturnType<typeof parseArgs<Config>> {
  try {
    return parseArgs(config);
  } catch (error) {
    throw badUsage(`${(error as Error).message.split(/\. |\n/)[0]} (see --help)`);
  }
}

export function badUsage(message: string): ClusterError {
  return new ClusterError('bad_options', message);
}

/** One sentence that names the option and its value. */
export function badValue(name: string, value: string, why: string): ClusterError {
  return badUsage(`--${name} ${/^[\w.:=,/+-]+$/.test(value) ? value : JSON.stringify(value)}: ${why}.`);
}

/**
 * The value of an option that names a directory, or a file that describes a store. An address would become a directory.
 * @throws ClusterError `bad_options`, without the address, which may hold a password
 */
export function storePath(name: string, value: string | undefined): string | undefined {
  if (value === undefined || !/^\w+:\/\/|^\s*\{/.test(value)) return value;
  const why =
    'all users see a command line. Write {"kind": "redis", "url": "redis://…"} or the like into a .json file (mode 0600)';
  throw badUsage(`--${name} takes a path, not an address: ${why}.`);
}

/** A number of bytes above 0, with or without a unit: kB, MB, GB, KiB, MiB, GiB. Undefined: it is none. */
export function parseSize(size: string): number | undefined {
  const [, digits, prefix = '', binary] = /^(\d+) ?(?:([kmg])(i)?b)?$/.exec(size.toLowerCase()) ?? [];
  const bytes = Number(digits) * (binary ? 1_024 : 1_000) ** ['', 'k', 'm', 'g'].indexOf(prefix);
  return isInteger(bytes, 1) ? bytes : undefined;
}
