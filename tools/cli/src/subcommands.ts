// Parses the subcommands of commands such as `muster queue` and `muster actors`, and checks their arguments and flags.

import { badUsage } from '@muster/base/cli';

/** One of the things that a command does, such as `retry` in `muster queue NAME retry ID`. */
export interface Subcommand {
  /** The words behind it. `[WORD]` may be left out, and `WORD...` may be repeated. */
  readonly words?: string;
  readonly says: string;
  /** The flags that it takes, of those that not all subcommands take. */
  readonly flags?: readonly string[];
}

/** Parses the subcommands of a command, and lists them in the order of its help. The empty name stands for the command without a subcommand. */
export class Subcommands<V extends Subcommand> {
  readonly #front: string;
  readonly #all: ReadonlyMap<string, V>;

  /** `front`: the words before a subcommand. */
  constructor(front: string, all: Readonly<Record<string, V>>) {
    this.#front = front;
    this.#all = new Map(Object.entries(all));
  }

  get forms(): Record<string, string> {
    return Object.fromEntries(Array.from(this.#all, ([name, { says }]) => [this.#formOf(name), says]));
  }

  /** The subcommand with which the arguments begin. @throws ClusterError `bad_options` for arguments and flags that it does not take */
  find([name = '', ...words]: readonly string[], flags: readonly string[]): V {
    const [subcommand, names] = [this.#all.get(name), [...this.#all.keys()].filter(Boolean)];
    if (subcommand === undefined) {
      const what = name === '' ? 'An action is missing' : `Unknown action ${JSON.stringify(name)}`;
      throw badUsage(`${what}. Actions: ${names.join(', ')} (see --help).`);
    }
    const form = subcommand.words?.split(' ') ?? [];
    const max = subcommand.words?.includes('...') ? Infinity : form.length;
    if (words.length > max)
      throw badUsage(`Write it as: ${this.#formOf(name)} (see --help), not also ${JSON.stringify(words[max])}.`);
    if (words.length < form.filter((word) => !word.startsWith('[')).length)
      throw badUsage(`Write it as: ${this.#formOf(name)} (see --help).`);
    for (const flag of flags) {
      const takers = names.filter((one) => this.#all.get(one)?.flags?.includes(flag));
      if (takers.length > 0 && !takers.includes(name))
        throw badUsage(`--${flag} is an option of ${takers.join(', ')} (see --help).`);
    }
    return subcommand;
  }

  #formOf(name: string): string {
    return [this.#front, name, this.#all.get(name)?.words].filter(Boolean).join(' ');
  }
}
