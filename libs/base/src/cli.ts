// Declares and parses the flags of Muster's commands, with parsers for common values such as sizes, ports and paths.
import { parseArgs } from 'node:util';
// Imported by the package's name, so that its main entry stays one file.
import { ClusterError, isInteger } from '@muster/base';
import type { FlagHelp } from './help.ts';

export { defined } from '@muster/base';
export { helpText, type Help } from './help.ts';

// A command declares each flag once, in a table. Its parser, the types of its values and its help all come from there:
//
//   const flags = { limit: option('N', 'shows at most N jobs', whole(1), 20), all: toggle('shows ended jobs too') };
//   const { limit, all } = readFlags(argv, flags);

/** Turns the text of the flag `name` into its value. @throws ClusterError `bad_options` */
export type Parse<T> = (text: string, name: string) => T;

export interface Flag<T> extends FlagHelp {
  /** `texts` has an entry for each time that the flag was given. */
  readonly read: (texts: readonly string[], name: string) => T;
}

export type Flags = Readonly<Record<string, Flag<unknown>>>;

/** A command line that was read: the value of each flag, under its name. */
export type Given<Table extends Flags> = { readonly [Name in keyof Table]: ReturnType<Table[Name]['read']> } & {
  /** The words that are no flags. */
  readonly words: readonly string[];
  /** The names of the flags that were given. */
  readonly named: readonly string[];
  readonly help: boolean;
};

/** `--name VALUE`. If it is given twice, the last one counts. */
export function option<T = string>(value: string, help: string, parse?: Parse<T>): Flag<NoInfer<T> | undefined>;
export function option<T>(value: string, help: string, parse: Parse<T>, fallback: NoInfer<T>): Flag<NoInfer<T>>;
export function option(
  value: string,
  help: string,
  parse: Parse<unknown> = nonEmptyText,
  fallback?: string,
): Flag<unknown> {
  const read = (texts: readonly string[], name: string): unknown =>
    texts.length === 0 ? fallback : parse(texts.at(-1) as string, name);
  return { value, help: fallback === undefined ? help : `${help} (default ${fallback})`, read };
}

/** `--name VALUE`, any number of times. */
export function repeated<T>(value: string, help: string, parse: Parse<T>): Flag<T[]> {
  return { value, help: `${help}; may be repeated`, read: (texts, name) => texts.map((text) => parse(text, name)) };
}

/** `--name` alone. */
export function toggle(help: string): Flag<boolean> {
  return { help, read: (texts) => texts.length > 0 };
}

/** The same flags under a heading of the help. */
export function group<Table extends Flags>(title: string, flags: Table): Table {
  const titled: Flags = Object.fromEntries(
    Object.entries(flags).map(([name, flag]) => [name, { ...flag, group: title }]),
  );
  return titled as Table;
}

/** Reads a command line. Every command takes `--help`. @throws ClusterError `bad_options` with one sentence */
export function readFlags<Table extends Flags>(
  argv: readonly string[],
  flags: Table,
  { takesPositionals = false }: { readonly takesPositionals?: boolean } = {},
): Given<Table> {
  const all = Object.entries<Flag<unknown>>({ ...flags, help: toggle('') });
  const types = all.map(([name, { value }]) => [name, { type: value ? 'string' : 'boolean', multiple: true }] as const);
  let parsed;
  try {
    parsed = parseArgs({ args: [...argv], options: Object.fromEntries(types), allowPositionals: takesPositionals });
  } catch (error) {
    throw badUsage(`${(error as Error).message.split(/\. |\n/)[0]} (see --help)`);
  }
  const values = all.map(([name, { read }]) => [name, read(parsed.values[name]?.map(String) ?? [], name)]);
  return {
    ...Object.fromEntries(values),
    words: parsed.positionals,
    named: Object.keys(parsed.values),
  } as Given<Table>;
}

/** The value of a flag that must be given. @throws ClusterError `bad_options` */
export function needed<Values, Name extends keyof Values & string>(
  values: Values,
  name: Name,
  advice = '',
): NonNullable<Values[Name]> {
  if (values[name] === undefined) throw badUsage(`--${name} is missing${advice} (see --help).`);
  return values[name] as NonNullable<Values[Name]>;
}

export function badUsage(message: string): ClusterError {
  return new ClusterError('bad_options', message);
}

/** One sentence that names the option and its value. */
export function badValue(name: string, value: string, why: string): ClusterError {
  return badUsage(`--${name} ${/^[\w.:=,/+-]+$/.test(value) ? value : JSON.stringify(value)}: ${why}.`);
}

export function nonEmptyText(text: string, name: string): string {
  if (text === '') throw badValue(name, text, 'it must not be empty');
  return text;
}

export const commaList: Parse<string[]> = (text, name) => nonEmptyText(text, name).split(',');

/** Parses a whole number in a range. `said`: the flag's full value for the message, if `text` is only a part of it. */
export function whole(min: number, max?: number): (text: string, name: string, said?: string) => number {
  return (text, name, said = text) => {
    if (/^\d+$/.test(text) && isInteger(Number(text), min, max)) return Number(text);
    const range = max === undefined ? `of at least ${min}` : `from ${min} to ${max}`;
    throw badValue(name, said, `it must be a whole number ${range}`);
  };
}

export function choice<const T extends string>(all: readonly T[]): Parse<T> {
  return (text, name) => {
    if (all.includes(text as T)) return text as T;
    throw badValue(name, text, `it must be ${all.length > 2 ? `one of ${all.join(', ')}` : all.join(' or ')}`);
  };
}

/**
 * The value of an option that names a directory, or a file that describes a store. An address would become a directory.
 * @throws ClusterError `bad_options`, without the address, which may hold a password
 */
export function storePath(text: string, name: string): string {
  if (!/^\w+:\/\/|^\s*\{/.test(text)) return nonEmptyText(text, name);
  const why =
    'all users see a command line. Write {"kind": "redis", "url": "redis://…"} or the like into a .json file (mode 0600)';
  throw badUsage(`--${name} takes a path, not an address: ${why}.`);
}

export function isPostgresUrl(text: string): boolean {
  return /^postgres(?:ql)?:\/\//.test(text);
}

/** Parses the value of `--logs`: a path as for `storePath`, or a PostgreSQL URL, which services have at hand. */
export function logsPlace(text: string, name: string): string {
  return isPostgresUrl(text) ? text : storePath(text, name);
}

/** The store options for a value of `--logs` that is a URL or a directory. */
export function logStoreAt(place: string): { kind: string; url?: string; directory?: string } {
  return isPostgresUrl(place) ? { kind: 'postgres', url: place } : { kind: 'lmdb', directory: place };
}

/** A number of bytes above 0, with or without a unit. `said`: as for `whole`. */
export function byteSize(size: string, name: string, said: string = size): number {
  const [, digits, prefix = '', binary] = /^(\d+) ?(?:([kmg])(i)?b)?$/.exec(size.toLowerCase()) ?? [];
  const bytes = Number(digits) * (binary ? 1_024 : 1_000) ** ['', 'k', 'm', 'g'].indexOf(prefix);
  if (isInteger(bytes, 1)) return bytes;
  throw badValue(name, said, 'it must be a number of bytes, with or without a unit: KiB, MiB, GiB, kB, MB, GB');
}

export function portAddress(text: string, name: string): { readonly port: number; readonly host?: string } {
  const [, host, digits = ''] = /^(?:(.+):)?(\d{1,5})$/.exec(text) ?? [];
  const port = Number(digits);
  if (digits === '' || port > 65_535) throw badValue(name, text, 'it must be a port, or HOST:PORT');
  return host === undefined ? { port } : { port, host: host.replace(/^\[(.*)\]$/, '$1') };
}

const tlsNames = ['tls-ca', 'tls-cert', 'tls-key'] as const;
type TlsFlags = Record<(typeof tlsNames)[number], Flag<string | undefined>>;

/** The flags of all commands with links over `wss://`. `certificate`: the help of `--tls-cert`. */
export function tlsFlags(certificate: string): TlsFlags {
  return {
    'tls-ca': option('FILE', 'trusts the certificates of this authority; with the next two, for wss://'),
    'tls-cert': option('FILE', certificate),
    'tls-key': option('FILE', 'the key of that certificate (protected as --secret)'),
  };
}

/** Returns the three TLS files of a command line, or undefined if it has none. @throws ClusterError `bad_options` */
export function certificatesOf(
  given: Given<TlsFlags>,
  pins: readonly string[] = [],
): { ca: string; cert: string; key: string; pins?: readonly string[] } | undefined {
  if (pins.length === 0 && tlsNames.every((name) => given[name] === undefined)) return undefined;
  const file = (name: keyof TlsFlags): string => needed(given, name, '; TLS needs --tls-ca, --tls-cert and --tls-key');
  return { ca: file('tls-ca'), cert: file('tls-cert'), key: file('tls-key'), ...(pins.length > 0 && { pins }) };
}
