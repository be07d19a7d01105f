// Defines what a command of `muster` is, and the terminal that it uses. Also has the parsers and the output helper that
// several commands share.

import {
  badUsage,
  badValue,
  helpText,
  readFlags,
  toggle,
  whole,
  type Flags,
  type Given,
  type Help,
  type Parse,
} from '@muster/base/cli';
import { printable } from '@muster/base/text';

/** Where a command reads and writes; the program around it owns the process. */
export interface Terminal {
  /** Writes to standard output. */
  out(text: string): void;
  /** Writes to the error stream. */
  err(text: string): void;
  /** Standard output is a screen, on which a table can be drawn again. */
  readonly isScreen: boolean;
  /** The width of that screen. */
  readonly columns?: number | undefined;
  /** The error stream is a screen. */
  readonly isErrorScreen?: boolean;
  /** Resolves when standard output accepts more, or the command is to end. */
  drained?(): Promise<unknown>;
  /** Prints a question, and resolves with the next line: empty if none comes. Absent: nobody is there to answer. */
  readonly ask?: ((question: string) => Promise<string>) | undefined;
  /** Resolves after `ms`, or when the command is to end; until then the program goes on. */
  pause(ms: number): Promise<void>;
  /** Aborted when the command is to end: Ctrl-C, SIGTERM, or nobody reads its output any more. */
  readonly end: AbortSignal;
}

/** One command of `muster`. */
export interface Command {
  /** A summary of one line. */
  readonly says: string;
  /** All of its help, under the name that the list of commands gives it. */
  help(name: string, columns?: number): string;
  /**
   * Runs it; resolves with the exit code: 0 done, 1 something could not be reached or done.
   * @throws ClusterError `bad_options` for wrong use, which is exit code 2
   */
  run(argv: readonly string[], terminal: Terminal): Promise<number>;
}

/** A command as its file declares it. */
interface Declaration<Table extends Flags> extends Omit<Help, 'about'>, Pick<Command, 'says'> {
  /** The first paragraph of its help. Default: `says`. */
  readonly about?: string;
  readonly flags: Table;
  /** Whether it takes words that are no flags. */
  readonly takesPositionals?: boolean;
  run(args: Given<Table>, terminal: Terminal): number | Promise<number>;
}

/** Defines a command from its table of flags, its help and its action. */
export function command<Table extends Flags>(declared: Declaration<Table>): Command {
  const { says, about = `${says}.`, flags } = declared;
  return {
    says,
    help: (name, columns) => helpText({ ...declared, about: `muster ${name}: ${about}` }, columns),
    run: async (argv, terminal) => await declared.run(readFlags(argv, flags, declared), terminal),
  };
}

export const jsonFlag = { json: toggle('prints one JSON document, for scripts') };

/** Milliseconds that a timer can wait. */
export const milliseconds = (min: number): Parse<number> => whole(min, 2 ** 31 - 1);

const units: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** Reads a time such as `10m` as milliseconds. */
export function timeSpan(text: string, name: string): number {
  const [, count, unit = ''] = /^(\d+)([smhd])$/.exec(text) ?? [];
  const ms = units[unit];
  if (ms === undefined) throw badValue(name, text, 'it must be a whole number with d, h, m or s, such as 30d');
  return Number(count) * ms;
}

/** The output: as JSON, and as text for people. */
export type Said = readonly [json: unknown, lines: readonly string[]];

export function printSaid(terminal: Terminal, { json }: Given<typeof jsonFlag>, [value, lines]: Said): void {
  terminal.out(json ? `${JSON.stringify(value, undefined, 2)}\n` : lines.map((line) => `${line}\n`).join(''));
}

/** The arguments of a job. @throws ClusterError `bad_options` */
export function jsonArguments(json: string | undefined): unknown {
  try {
    return json === undefined ? undefined : JSON.parse(json);
  } catch (error) {
    throw badUsage(`The arguments must be JSON, as in '{"file":"a.png"}': ${printable((error as Error).message)}.`);
  }
}
