import { badUsage, badValue, parseCommandLine } from '@muster/base/cli';
import { printable } from '@muster/base/text';
import type { ParseArgsConfig } from 'node:util';

/** An option of a command: a text, or a switch. */
export type Options = Readonly<Record<string, 'text' | 'switch'>>;

/** A command line that was read: options, and words that are no options. */
export interface Arguments {
  readonly words: readonly string[];
  /** Undefined if it was not given. */
  text(name: string): string | undefined;
  /** @throws ClusterError `bad_options` if it was not given. */
  need(name: string): string;
  is(name: string): boolean;
  /** A whole number. @throws ClusterError `bad_options` */
  whole(name: string, min: number, max: number): number | undefined;
}

const elsewhere: ReadonlyMap<string, string> = new Map([
  ['nodes', '; name them, set MUSTER_NODES, or start muster dev in this folder'],
]);

/** Reads a command line. @throws ClusterError `bad_options` with a sentence that says what to do. */
export function read(argv: readonly string[], options: Options, words: 'words' | 'no words' = 'no words'): Arguments {
  const types = Object.entries(options).map(([name, kind]) => [name, { type: kind === 'text' ? 'string' : 'boolean' }]);
  const known = Object.fromEntries(types) as NonNullable<ParseArgsConfig['options']>;
  const { values, positionals } = parseCommandLine({
    args: [...argv],
    options: known,
    allowPositionals: words === 'words',
  });
  const text = (name: string): string | undefined => {
    const value = values[name];
    if (value === '') throw badValue(name, '', 'it must not be empty');
    return typeof value === 'string' ? value : undefined;
  };
  return {
    words: positionals,
    text,
    need(name) {
      const value = text(name);
      if (value === undefined) throw badUsage(`--${name} is missing${elsewhere.get(name) ?? ''} (see --help).`);
      return value;
    },
    is: (name) => values[name] === true,
    whole(name, min, max) {
      const said = text(name);
      if (said === undefined) return undefined;
      const value = Number(said);
      if (/^\d+$/.test(said) && value >= min && value <= max) return value;
      throw badValue(name, said, `it must be a whole number from ${min} to ${max}`);
    },
  };
}

/** The arguments of a job. @throws ClusterError `bad_options` */
export function jsonArguments(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch (error) {
    throw badUsage(`The arguments must be JSON, as in '{"file":"a.png"}': ${printable((error as Error).message)}.`);
  }
}
